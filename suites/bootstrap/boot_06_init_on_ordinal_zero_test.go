package bootstrap

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const sidecarLog = `2026-01-02T03:04:05.678Z {"time":"2026-01-02T03:04:05Z","level":"INFO","msg":"bootstrap sidecar started","pod":"vault-0"}
2026-01-02T03:04:06.678Z {"time":"2026-01-02T03:04:06Z","level":"INFO","msg":"state custody-proven","pod":"vault-0","reason":"empty-unclaimed"}
not json
2026-01-02T03:04:07.678Z {"time":"2026-01-02T03:04:07Z","level":"INFO","msg":"state init-claimed","pod":"vault-0","reason":"empty-claimed"}
2026-01-02T03:04:08.678Z {"time":"2026-01-02T03:04:08Z","level":"INFO","msg":"state serving","pod":"vault-0","reason":"open-active"}`

func TestInitTracesAreReadFromLogs(t *testing.T) {
	var seen initTraces
	if err := eachLine(strings.NewReader(sidecarLog), seen.sidecarLine); err != nil {
		t.Fatal(err)
	}
	if seen.transitions != 3 || strings.Join(seen.towards, " ") != "custody-proven init-claimed" {
		t.Errorf("read %+v", seen)
	}
	long := strings.Repeat("x", 1<<20) + "\n"
	log := long + "2026-01-02T03:04:05Z [INFO]  core: security barrier not initialized\n" +
		`2026-01-02T03:04:06Z {"@message":"security barrier initialized","shares":5}`
	if err := eachLine(strings.NewReader(log), seen.vaultLine); err != nil || seen.inits != 1 {
		t.Errorf("%d inits, error %v", seen.inits, err)
	}
}

func TestInitializeOnlyOrdinalZero(t *testing.T) {
	first := initTraces{pod: "vault-0", transitions: 9, towards: initStates, inits: 1}
	for name, c := range map[string]struct {
		second initTraces
		want   string
	}{
		"valid":                {initTraces{pod: "vault-1", transitions: 3}, ""},
		"claimed":              {initTraces{pod: "vault-1", transitions: 3, towards: []string{"init-claimed"}}, "pod vault-1 logged the states init-claimed"},
		"tested the key store": {initTraces{pod: "vault-2", transitions: 3, towards: []string{"custody-proven"}}, "pod vault-2 logged"},
		"init in Vault's log":  {initTraces{pod: "vault-1", transitions: 3, inits: 1}, "Vault log of pod vault-1"},
		"init, no transitions": {initTraces{pod: "vault-1", inits: 1}, "Vault log of pod vault-1"},
		"an unreadable log":    {initTraces{pod: "vault-1"}, "vault-1 contains no state transition"},
		"not a StatefulSet's":  {initTraces{pod: "vault-x7k2q", transitions: 1}, "no ordinal"},
	} {
		testutil.WantError(t, name, matchResult([]initTraces{first, c.second}, initializeOnlyOrdinalZero()), c.want)
	}
	if err := matchResult([]initTraces{{pod: "vault-0"}}, initializeOnlyOrdinalZero()); !errors.Is(err, errNoEvidence) {
		t.Errorf("a log without transitions: %v, want errNoEvidence", err)
	}
}

func TestBeCompletedClaim(t *testing.T) {
	for raw, want := range map[string]string{
		`{"holder":"vault-0","phase":"stored","at":"2026-01-02T03:04:05Z"}`:  "",
		`{"holder":"vault-0.vault@1a2b3c4d","phase":"stored"}`:               "",
		`{"holder":"vault-1.vault@1a2b3c4d","phase":"stored"}`:               "vault-1.vault@1a2b3c4d initialized this Vault, but only vault-0",
		`{"holder":"vault-1","phase":"stored","at":"2026-01-02T03:04:05Z"}`:  "vault-1 initialized this Vault, but only vault-0",
		`{"holder":"vault-0","phase":"claimed","at":"2026-01-02T03:04:05Z"}`: `in phase "claimed"`,
		`{"phase":"stored"}`: "not an init claim with a holder",
		`hvs.not-a-claim`:    "not an init claim with a holder",
	} {
		err := matchResult([]byte(raw), beCompletedClaim("vault-init-claim", "vault-0"))
		testutil.WantError(t, raw, err, want)
		if err != nil && strings.Contains(err.Error(), "hvs.") {
			t.Errorf("the message repeats the content: %v", err)
		}
	}
}
