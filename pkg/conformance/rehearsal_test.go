package conformance

import (
	"errors"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// rehearsal is a registered rehearsal.
func rehearsal(id string) registered {
	c := checkOf(id, Disturbs, passes)
	c.check.Rehearsal = true
	return c
}

// judged runs several checks in sequence, starting with a rehearsal that returns err. It returns the session with their
// results, and a fault check to run next.
func judged(t *testing.T, err error) (*session, registered) {
	t.Helper()
	first := rehearsal("REH-01")
	first.body = func(ginkgo.SpecContext, *Case) error { return err }
	restarts, looks := checkOf("BOOT-04", Disturbs, passes), checkOf("ACT-01", ReadOnly, passes)
	last := checkOf("OPS-07", Disturbs, passes)
	last.check.Last = true
	all := []registered{first, rehearsal("REH-02"), restarts, looks, last}
	before := catalogue
	t.Cleanup(func() { catalogue = before })
	catalogue = all
	s := newTestSession(t)
	s.bundleOnce.Do(func() {}) // there is no cluster to collect one from
	for _, c := range all {
		s.record(s.evaluate(parallelSpec{t.Context()}, c, s.newCase(c.check, nil)))
	}
	return s, registered{check: good(), kind: Chaos}
}

func TestAFailedRehearsalBlocksAllDisruptions(t *testing.T) {
	s, fault := judged(t, inconclusive{errors.New("Vault was not whole")})
	const why = "REH-01 was inconclusive"
	for _, id := range []string{"REH-02", "BOOT-04"} {
		s.mustEnd(t, id, report.Skipped, why)
	}
	s.mustEnd(t, "ACT-01", report.Passed, "")
	s.mustEnd(t, "OPS-07", report.Passed, "")
	if err := s.disruptionBlocked(fault); err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("a fault would be injected: %v", err)
	}
	s.record(report.Check{ID: "REH-01", Status: report.Failed})
	if err := s.disruptionBlocked(fault); err == nil || !strings.Contains(err.Error(), "REH-01 failed") {
		t.Errorf("a fault would be injected: %v", err)
	}
}

func TestAPassedOrSkippedRehearsalBlocksNothing(t *testing.T) {
	for _, err := range []error{nil, skipped{"no unsealer was found"}} {
		s, fault := judged(t, err)
		s.mustEnd(t, "BOOT-04", report.Passed, "")
		if err := s.disruptionBlocked(fault); err != nil {
			t.Errorf("no fault would be injected: %v", err)
		}
	}
}

func TestRehearsalsRunInOrderOfID(t *testing.T) {
	looks, restarts := checkOf("TLS-08", OwnPods, nil), checkOf("BOOT-04", Disturbs, nil)
	first, second := rehearsal("REH-01"), rehearsal("REH-02")
	if looks.priority() <= first.priority() || first.priority() <= second.priority() || second.priority() <= restarts.priority() {
		t.Errorf("the priorities are %d for a non-disruptive check, %d and %d for rehearsals, %d for a restart",
			looks.priority(), first.priority(), second.priority(), restarts.priority())
	}
	if err := first.check.validate(Conformance); err != nil {
		t.Error(err)
	}
	if err := first.check.validate(Chaos); err == nil {
		t.Error("a rehearsal that injects faults was accepted")
	}
}
