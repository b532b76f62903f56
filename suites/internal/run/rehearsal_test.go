package run

import (
	"errors"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// rehearsal is a registered rehearsal.
func rehearsal(id string) registered {
	c := checkOf(id, conformance.Disturbs, passes)
	c.Check.Rehearsal = true
	return c
}

// judged runs several checks in sequence, starting with a rehearsal that returns err. It returns the run with their
// results, and a fault check to run next.
func judged(t *testing.T, err error) (*runner, registered) {
	t.Helper()
	first := rehearsal("REH-01")
	first.Body = func(ginkgo.SpecContext, *conformance.Case) error { return err }
	restarts, looks := checkOf("BOOT-04", conformance.Disturbs, passes), checkOf("ACT-01", conformance.ReadOnly, passes)
	last := checkOf("OPS-07", conformance.Disturbs, passes)
	last.Check.Last = true
	all := []registered{first, rehearsal("REH-02"), restarts, looks, last}
	before := registry.Checks
	t.Cleanup(func() { registry.Checks = before })
	registry.Checks = all
	s := newTestRun(t)
	s.bundleOnce.Do(func() {}) // there is no cluster to collect one from
	for _, c := range all {
		s.checker.keep(s.checker.evaluate(parallelSpec{t.Context()}, c, s.prepareCheck, s.checker.newCase(c.Check, nil)))
	}
	return s, registered{Check: good(), Kind: conformance.Chaos}
}

func TestAFailedRehearsalBlocksAllDisruptions(t *testing.T) {
	s, fault := judged(t, outcome.Inconclusive{Cause: errors.New("Vault was not whole")})
	const why = "REH-01 was inconclusive"
	for _, id := range []string{"REH-02", "BOOT-04"} {
		s.mustEnd(t, id, report.Skipped, why)
	}
	s.mustEnd(t, "ACT-01", report.Passed, "")
	s.mustEnd(t, "OPS-07", report.Passed, "")
	if err := s.gates.disruptionBlocked(fault); err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("a fault would be injected: %v", err)
	}
	s.checker.keep(report.Check{ID: "REH-01", Status: report.Failed})
	if err := s.gates.disruptionBlocked(fault); err == nil || !strings.Contains(err.Error(), "REH-01 failed") {
		t.Errorf("a fault would be injected: %v", err)
	}
}

func TestAPassedOrSkippedRehearsalBlocksNothing(t *testing.T) {
	for _, err := range []error{nil, outcome.Skipped{Reason: "no unsealer was found"}} {
		s, fault := judged(t, err)
		s.mustEnd(t, "BOOT-04", report.Passed, "")
		if err := s.gates.disruptionBlocked(fault); err != nil {
			t.Errorf("no fault would be injected: %v", err)
		}
	}
}

func TestRehearsalsRunInOrderOfID(t *testing.T) {
	looks, restarts := checkOf("TLS-08", conformance.OwnPods, nil), checkOf("BOOT-04", conformance.Disturbs, nil)
	first, second := rehearsal("REH-01"), rehearsal("REH-02")
	if priority(looks) <= priority(first) || priority(first) <= priority(second) || priority(second) <= priority(restarts) {
		t.Errorf("the priorities are %d for a non-disruptive check, %d and %d for rehearsals, %d for a restart",
			priority(looks), priority(first), priority(second), priority(restarts))
	}
	if err := tryToRegister(first.Check, conformance.Conformance); err != nil {
		t.Error(err)
	}
	if err := tryToRegister(first.Check, conformance.Chaos); err == nil {
		t.Error("a rehearsal that injects faults was accepted")
	}
}
