package ops

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// restartLog returns the log of a sidecar that starts at the given minute past noon and unseals Vault 30 s later.
func restartLog(minute int) string {
	var b strings.Builder
	at := noon.Add(time.Duration(minute) * time.Minute)
	for _, line := range []struct {
		second  int
		message string
	}{{0, "bootstrap sidecar started"}, {1, "state connecting"}, {20, "state keys-stored"}, {30, "vault unsealed"}, {31, "state serving"}} {
		fmt.Fprintf(&b, "%s {\"level\":\"INFO\",\"msg\":%q}\n", at.Add(time.Duration(line.second)*time.Second).Format(time.RFC3339Nano), line.message)
	}
	return b.String()
}

func readTimes(t *testing.T, log string) sealedPeriods {
	t.Helper()
	c := sealedPeriods{}
	if err := c.read(strings.NewReader(log)); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSealedPeriodsAreReadFromALog(t *testing.T) {
	c := readTimes(t, restartLog(0)+"garbage\n2026-01-02T12:30:00Z not json\n"+
		`2026-01-02T12:40:00.5Z {"msg":"state keys-stored"}`)
	if !c.from.Equal(noon) || len(c.spans) != 2 || !c.spans[0].to.Equal(noon.Add(30*time.Second)) || !c.spans[1].to.IsZero() {
		t.Errorf("read %+v", c)
	}
	if c := readTimes(t, "garbage\n"); !c.from.IsZero() || len(c.spans) != 0 {
		t.Errorf("out of garbage: %+v", c)
	}
	// A Vault that is held sealed needs no unseal keys.
	c = readTimes(t, `2026-01-02T12:00:00Z {"msg":"state keys-stored"}`+"\n"+`2026-01-02T12:00:01Z {"msg":"state held"}`)
	if len(c.spans) != 1 || c.spans[0].to.IsZero() {
		t.Errorf("while it is held: %+v", c)
	}
	// The sidecar restarted while Vault was unsealed.
	c = readTimes(t, `2026-01-02T12:00:00Z {"msg":"bootstrap sidecar started"}`+"\n"+`2026-01-02T12:00:01Z {"msg":"state unsealed"}`)
	if len(c.spans) != 1 || c.spans[0].to.IsZero() {
		t.Errorf("with an unsealed Vault: %+v", c)
	}
}

func TestKeyReadsMustBeExplained(t *testing.T) {
	requested := noon.Add(50 * time.Minute)
	read := func(at time.Time, secret, who, code string) fault.CustodyCall {
		return fault.CustodyCall{At: at, Method: access, Secret: secret, Principal: who, Code: code}
	}
	const share, sa, runner = "vault-unseal-share-1", "vault/vault", "vaultproof-system/vaultproof-runner"
	own := read(requested.Add(time.Millisecond), "vault-unseal-share-0", runner, "OK")
	// vault-0 started at 12:00 and vault-1 at 12:10, so reads before 12:10 may belong to a deleted pod.
	pods := []sealedPeriods{readTimes(t, restartLog(0)), readTimes(t, restartLog(10))}
	at := func(minute, second int) time.Time {
		return noon.Add(time.Duration(minute)*time.Minute + time.Duration(second)*time.Second)
	}
	elsewhere := read(at(30, 0), share, "other/vault", "OK")
	elsewhere.Project = "other"
	drills := []span{{from: at(40, 0), to: at(41, 0)}}
	for name, c := range map[string]struct {
		calls []fault.CustodyCall
		want  string
	}{
		"an unseal":                     {[]fault.CustodyCall{read(at(10, 20), share, sa, "OK"), own}, ""},
		"fetched ahead":                 {[]fault.CustodyCall{read(at(10, 2), share, sa, "OK"), own}, ""},
		"by the long name":              {[]fault.CustodyCall{read(at(10, 20), share, "system:serviceaccount:vault:vault", "OK"), own}, ""},
		"of a pod that is gone":         {[]fault.CustodyCall{read(at(5, 0), share, sa, "OK"), own}, ""},
		"of a restore drill":            {[]fault.CustodyCall{read(at(40, 10), share, sa, "OK"), own}, ""},
		"after a restore drill":         {[]fault.CustodyCall{read(at(42, 0), share, sa, "OK"), own}, "no restore drill was running"},
		"refused":                       {[]fault.CustodyCall{read(at(30, 0), share, "default/default", "PermissionDenied"), own}, ""},
		"of another secret":             {[]fault.CustodyCall{read(at(30, 0), "vault-provisioner-token", sa, "OK"), own}, ""},
		"in another project":            {[]fault.CustodyCall{elsewhere, own}, ""},
		"without an unseal":             {[]fault.CustodyCall{read(at(30, 0), share, sa, "OK"), own}, "a read of vault-unseal-share-1 by vault/vault at 2026-01-02T12:30:00Z, when the sidecar logs show no sealed Vault pod"},
		"soon after an unseal":          {[]fault.CustodyCall{read(at(10, 40), share, sa, "OK"), own}, "when the sidecar logs show no sealed Vault pod"},
		"by another account":            {[]fault.CustodyCall{read(at(10, 20), share, "default/default", "OK"), own}, `by "default/default" at`},
		"by another account, long ago":  {[]fault.CustodyCall{read(at(1, 0), share, "vault/default", "OK"), own}, `by "vault/default" at`},
		"without a principal":           {[]fault.CustodyCall{read(at(10, 20), share, "", "OK"), own}, `by "" at`},
		"the runner's read is missing":  {[]fault.CustodyCall{read(at(10, 20), share, sa, "OK")}, "the runner read vault-unseal-share-0 at 2026-01-02T12:50:00Z, but the read is missing from the key store's access log (1 entries)"},
		"an old read of the runner's":   {[]fault.CustodyCall{read(at(20, 0), share, runner, "OK")}, "the read is missing"},
		"nothing is logged":             {nil, "missing from the key store's access log (0 entries)"},
		"the runner's read was refused": {[]fault.CustodyCall{read(requested, share, runner, "Unavailable")}, "the read is missing"},
	} {
		j := &keyAccessLogs{prefix: "vault", vault: sa, runner: runner, requested: requested, calls: c.calls, pods: pods, drills: drills}
		err := match(t, j, explainEveryKeyRead(new(keyReads)))
		testutil.WantError(t, name, err, c.want)
	}
	j := &keyAccessLogs{prefix: "vault", vault: sa, runner: runner, requested: requested, pods: pods,
		calls: []fault.CustodyCall{read(at(10, 20), share, sa, "OK"), read(at(12, 0), share, sa, "Unavailable"), own}}
	j.calls = append(j.calls, read(at(5, 0), share, sa, "OK")) // before the logs begin
	var seen keyReads
	if err := match(t, j, explainEveryKeyRead(&seen)); err != nil || seen != (keyReads{reads: 3, matched: 1, uncorrelated: 1, refused: 1}) {
		t.Errorf("counted %+v, error %v", seen, err)
	}
}

func TestSealedVaultExplainsReads(t *testing.T) {
	c := readTimes(t, `2026-01-02T12:00:00Z {"msg":"state blocked"}`)
	j := &keyAccessLogs{pods: []sealedPeriods{c}}
	if !j.unsealing(noon.Add(time.Hour)) || j.unsealing(noon.Add(-time.Minute)) {
		t.Error("a blocked sidecar must explain only the reads after it was blocked")
	}
}

func TestATestOfTheKeysExplainsOnlyItsOwnReads(t *testing.T) {
	c := readTimes(t, `2026-01-02T12:00:00Z {"msg":"tested the unseal keys"}`)
	j := &keyAccessLogs{pods: []sealedPeriods{c}}
	if !j.unsealing(noon.Add(-3 * time.Second)) {
		t.Error("the reads of the test are not explained")
	}
	if j.unsealing(noon.Add(time.Minute)) {
		t.Error("a later read is explained")
	}
}

func TestOnlyInitializationExplainsAReadOfARecoveryKey(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	periods := sealedPeriods{keyless: true}
	messages := []string{"bootstrap sidecar started", "state initialised", "vault unsealed", "state keys-stored", "state connecting"}
	for minute, message := range messages {
		periods.line(start.Add(time.Duration(minute)*time.Minute), message)
	}
	logs := &keyAccessLogs{pods: []sealedPeriods{periods}}
	for minute, want := range []bool{false, true, true, false, false} {
		got := logs.unsealing(start.Add(time.Duration(minute)*time.Minute + 30*time.Second))
		if got != want {
			t.Errorf("a read after %q is explained: %t, want %t", messages[minute], got, want)
		}
	}
}
