package promisecheck

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var (
	custodyStart = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	loggedKey    = timeline.Sighting{
		Certainty: timeline.Leaked, Object: "StatefulSet vault", Detail: "unseal key in container unsealer",
		Text: "an unseal key is in the log of vault-0/unsealer",
	}
)

// custodyRecord puts the events a minute apart, and passes them through the stored format.
func custodyRecord(t *testing.T, events ...timeline.Event) []timeline.Event {
	t.Helper()
	var stored bytes.Buffer
	log := timeline.New(&stored)
	for i, e := range events {
		e.At = custodyStart.Add(time.Duration(i) * time.Minute)
		log.Append(e)
	}
	read, err := timeline.Read(&stored)
	if err != nil {
		t.Fatal(err)
	}
	return read
}

func searchedBoth(during bool) []timeline.Event {
	return []timeline.Event{
		timeline.Search{During: during, Read: 6}.Event(timeline.Logs),
		timeline.Search{During: during, Read: 40}.Event(timeline.Objects),
	}
}

func healthyCustody() []timeline.Event {
	return slices.Concat(searchedBoth(false), []timeline.Event{{Kind: timeline.Fault, Subject: "RES-01#1"}}, searchedBoth(true))
}

func TestCustodyStatus(t *testing.T) {
	healthy := func(e timeline.Event) []timeline.Event { return append(healthyCustody(), e) }
	sighted := func(c timeline.Certainty) timeline.Event {
		return timeline.Sighting{Certainty: c, Object: "Secret keys", Text: "Secret vault/keys contains a key"}.Event(timeline.Objects)
	}
	unreadable := timeline.Search{During: true, Read: 6, Missing: []string{"the log of the unsealer"}}.Event(timeline.Logs)
	noSecrets := timeline.Search{During: true, Read: 9, Omitted: []string{"Secrets"}}.Event(timeline.Objects)
	for name, c := range map[string]struct {
		events           []timeline.Event
		status           report.PromiseStatus
		text, outOfReach string
	}{
		"healthy":               {healthyCustody(), report.Held, "6 logs and 40 objects", ""},
		"read-only":             {searchedBoth(false), report.Held, "6 logs", ""},
		"Secrets are forbidden": {healthy(noSecrets), report.Held, "9 objects", "Secrets"},
		"the unsealer's Secret": {healthy(sighted(timeline.Tolerated)), report.Held, "warning about Secret keys", ""},
		"a log that recovered":  {append([]timeline.Event{unreadable}, healthyCustody()...), report.Held, "6 logs", ""},
		"empty":                 {nil, report.NotVerified, "did not search any logs", "any logs; any objects"},
		"only logs":             {searchedBoth(false)[:1], report.NotVerified, "any objects", "any objects"},
		"only at rest": {
			healthyCustody()[:3], report.NotVerified, "the logs during the faults",
			"the logs during the faults; the objects during the faults",
		},
		"an unreadable unsealer": {healthy(unreadable), report.NotVerified, "log of the unsealer", "the log of the unsealer"},
		"a possible key":         {healthy(sighted(timeline.Suspected)), report.NotVerified, "contains a key", ""},
		"a leak":                 {healthy(sighted(timeline.Leaked)), report.Violated, "contains a key", ""},
		"a leak and a gap": {
			append(healthy(unreadable), loggedKey.Event(timeline.Logs)), report.Violated, "vault-0/unsealer", "the log of the unsealer",
		},
	} {
		p := Custody(custodyRecord(t, c.events...))
		if p.Status != c.status {
			t.Errorf("%s: got %s (%s), want %s", name, p.Status, p.Text, c.status)
		}
		if !strings.Contains(p.Text, c.text) {
			t.Errorf("%s: got the text %q, want %q in it", name, p.Text, c.text)
		}
		if got := strings.Join(p.OutOfReach, "; "); got != c.outOfReach {
			t.Errorf("%s: got %q out of reach, want %q", name, got, c.outOfReach)
		}
	}
}

func TestCustodyReportsALeakOnce(t *testing.T) {
	atRest, later := loggedKey, loggedKey
	atRest.Written = custodyStart.Add(-24 * time.Hour)
	later.During, later.Text = true, "an unseal key is in the log of vault-1/unsealer"
	got := Custody(custodyRecord(t, later.Event(timeline.Logs), atRest.Event(timeline.Logs))).Violations
	want := []report.Violation{{At: atRest.Written, Check: "OPS-08",
		Cause: "secret-in-log", Formerly: "secret-logged-during-faults", Legacy: true,
		Object: loggedKey.Object, Detail: loggedKey.Detail, Observed: []string{loggedKey.Text + " since 2026-02-28 12:00:00 UTC"},
		Advice: &report.Advice{Problem: "A container writes a secret to its log", Fix: leakCauses[timeline.Logs].fix}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAcceptancesOfLeaks(t *testing.T) {
	during, external := loggedKey, loggedKey
	during.During = true
	external.External, external.Object = true, "Deployment other/unsealer"
	const workload = "StatefulSet vault"
	for name, c := range map[string]struct {
		accepted report.Acceptance
		sighting timeline.Sighting
		covered  bool
	}{
		"the same leak":                {report.Acceptance{Cause: "secret-in-log", Object: workload, Detail: loggedKey.Detail}, during, true},
		"a token":                      {report.Acceptance{Cause: "secret-in-log", Object: workload, Detail: "token in container unsealer"}, loggedKey, false},
		"released cause":               {report.Acceptance{Cause: "secret-in-log", Object: workload}, loggedKey, true},
		"released cause, elsewhere":    {report.Acceptance{Cause: "secret-in-log", Object: workload}, external, false},
		"released cause of faults":     {report.Acceptance{Cause: "secret-logged-during-faults", Object: workload}, during, true},
		"the cause of faults, at rest": {report.Acceptance{Cause: "secret-logged-during-faults", Object: workload}, loggedKey, false},
		"the check":                    {report.Acceptance{}, loggedKey, true},
		"the check, during faults":     {report.Acceptance{}, during, false},
		"the check, elsewhere":         {report.Acceptance{}, external, false},
	} {
		c.accepted.Check = "OPS-08"
		v := Custody(custodyRecord(t, c.sighting.Event(timeline.Logs))).Violations[0]
		r := report.Report{Accepted: []report.Acceptance{c.accepted}}
		if _, covered := r.AcceptanceOf(v.Check, v.Finding); covered != c.covered {
			t.Errorf("%s: covered is %t, want %t", name, covered, c.covered)
		}
	}
}

func TestALeakAtAnyTimeViolatesCustody(t *testing.T) {
	healthy := custodyRecord(t, healthyCustody()...)
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		sighting := loggedKey
		sighting.During = random.IntN(2) == 0
		medium, check := timeline.Logs, "OPS-08"
		if random.IntN(2) == 0 {
			medium, check = timeline.Objects, "ISO-11"
		}
		leak := sighting.Event(medium)
		leak.At = custodyStart.Add(time.Duration(random.Int64N(int64(6*time.Minute))) - time.Minute)
		events := append(slices.Clone(healthy), leak)
		timeline.Sort(events)
		p := Custody(events)
		if p.Status != report.Violated {
			t.Fatalf("seed %d: custody is %s", seed, p.Status)
		}
		if v := p.Violations[0]; v.Check != check || !v.At.Equal(leak.At) {
			t.Fatalf("seed %d: got %s at %s, want %s at %s", seed, v.Check, v.At, check, leak.At)
		}
	}
}

func TestAdviceForAnEchoedKeyNamesTheScript(t *testing.T) {
	advice := Custody(custodyRecord(t, loggedKey.Event(timeline.Logs))).Violations[0].Advice
	if advice == nil {
		t.Fatal("the violation has only the advice of its check, which is to change the log level")
	}
	if !strings.Contains(advice.Fix, "removing echo") {
		t.Errorf("the advice is %q", advice.Fix)
	}
}
