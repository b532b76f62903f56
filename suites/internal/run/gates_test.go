package run

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const unsealCheck, persistenceCheck, restartCheck = "OPS-19", "OPS-21", "REH-01"

// withGates replaces the catalog with read-only checks that declare the gates of the built-in checks with these IDs.
func withGates(t *testing.T, body conformance.Body, ids ...string) {
	withCatalogue(t)
	for _, id := range ids {
		c := checkOf(id, conformance.ReadOnly, body)
		c.Check.Gate = map[string]conformance.Gate{
			"OPS-18": conformance.GateAlways, "OPS-23": conformance.GateAlways, "OPS-25": conformance.GateAlways, "OPS-24": conformance.GateUnlessAccepted, "OPS-26": conformance.GateVolumeReplacement,
			"OPS-27": conformance.GateFaults, unsealCheck: conformance.GateUnsealer, persistenceCheck: conformance.GatePersistence, restartCheck: conformance.GateUnprovenUnsealer,
		}[id]
		registry.Checks = append(registry.Checks, c)
	}
}

// disruptiveChecks returns one check of each kind, the first two of which disrupt nothing.
func disruptiveChecks() []registered {
	last, restart, volume, fault := checkOf("OPS-07", conformance.Disturbs, passes), checkOf("ISO-09", conformance.Disturbs, passes), rehearsal("REH-02"), checkOf("RES-01", conformance.Disturbs, passes)
	last.Check.Last, restart.Check.Restarts, volume.Check.Breaks, fault.Kind = true, "deletes a standby", "deletes a volume", conformance.Chaos
	volume.Check.ReplacesVolume = true
	return []registered{checkOf("BOOT-10", conformance.Disturbs, passes), last, restart, rehearsal(restartCheck), volume, fault}
}

func TestRestartGates(t *testing.T) {
	const all = "ISO-09 REH-01 REH-02 RES-01"
	for _, c := range []struct{ failed, acceptedUntil, blocked string }{
		{"OPS-22", "", ""},
		{"OPS-18", "", all}, {"OPS-18", "2999-01-01", all},
		{"OPS-19", "", all},
		{"OPS-23", "", all}, {"OPS-23", "2999-01-01", all},
		{"OPS-24", "", all}, {"OPS-24", "2999-01-01", ""}, {"OPS-24", "2001-01-01", all},
		{"OPS-25", "", all}, {"OPS-25", "2999-01-01", all},
		{"OPS-26", "", all}, {"OPS-26", "2999-01-01", "REH-02"},
		{"OPS-27", "", all}, {"OPS-27", "2999-01-01", "REH-02 RES-01"},
	} {
		withGates(t, nil, c.failed)
		s := newTestRun(t)
		s.results.store(report.Check{ID: c.failed, Status: report.Failed})
		s.results.accepted = []report.Acceptance{{Check: c.failed, Until: c.acceptedUntil}}
		var blocked []string
		for _, next := range disruptiveChecks() {
			var by report.BlockedError
			if err := s.gates.disruptionBlocked(next); errors.As(err, &by) && by.By == c.failed && by.NotRun {
				blocked = append(blocked, next.Check.ID)
			} else if err != nil {
				t.Errorf("%+v, %s: %v", c, next.Check.ID, err)
			}
		}
		if got := strings.Join(blocked, " "); got != c.blocked {
			t.Errorf("%+v: blocked %q", c, got)
		}
	}
}

func TestRestartGatesLetTheRunUnsealPods(t *testing.T) {
	withGates(t, nil, unsealCheck)
	s := newTestRun(t)
	s.plan.traits.Unsealing, s.plan.opts.Unseal = target.UnsealManual, true
	s.results.store(report.Check{ID: unsealCheck, Status: report.Failed})
	if err := s.gates.disruptionBlocked(rehearsal(restartCheck)); err != nil {
		t.Error(err)
	}
}

func TestRestartGatesRunIfNotSelected(t *testing.T) {
	for _, finding := range []error{nil, errors.New("another storage")} {
		calls := 0
		withGates(t, func(ginkgo.SpecContext, *conformance.Case) error { calls++; return finding }, "OPS-18")
		s := newTestRun(t)
		for _, next := range disruptiveChecks()[2:] {
			if err := s.gates.disruptionBlocked(next); (err != nil) != (finding != nil) {
				t.Errorf("%s with finding %v: got %v", next.Check.ID, finding, err)
			}
		}
		if _, reported := s.results.result("OPS-18"); calls != 1 || reported != (finding != nil) {
			t.Errorf("finding %v: %d evaluations, in the report: %t", finding, calls, reported)
		}
	}
}

func TestDevServerIsBlockedByItsStorage(t *testing.T) {
	withGates(t, nil, unsealCheck, persistenceCheck)
	fault := registered{Check: good(), Kind: conformance.Chaos}
	fault.Check.Breaks = "deletes the pod"
	for storage, want := range map[string]string{"inmem": persistenceCheck, "raft": unsealCheck} {
		s := newTestRun(t)
		s.plan.traits = target.Traits{Storage: storage, Unsealing: target.UnsealManual}
		var blocked report.BlockedError
		if err := s.gates.disruptionBlocked(fault); !errors.As(err, &blocked) || blocked.By != want || !blocked.NotRun {
			t.Errorf("storage %s: got %v, want it blocked by %s", storage, err, want)
		}
	}
}

func TestRestartGatesRequireEvidence(t *testing.T) {
	const all = "ISO-09 REH-01 REH-02 RES-01"
	unchecked := func(err error) conformance.Body {
		return func(_ ginkgo.SpecContext, r *conformance.Case) error {
			r.Unchecked("the next restart", err)
			return nil
		}
	}
	timeout, denied := unchecked(context.DeadlineExceeded), unchecked(rbacError("get", "secrets", "vault"))
	for name, c := range map[string]struct {
		gate     string
		body     conformance.Body
		accepted bool
		blocked  string
	}{
		"a timeout":                      {"OPS-18", timeout, false, all},
		"a timeout, accepted":            {"OPS-23", timeout, true, all},
		"a harmless timeout, accepted":   {"OPS-27", timeout, true, "REH-02 RES-01"},
		"a missing permission":           {"OPS-23", denied, false, all},
		"a missing permission, accepted": {"OPS-23", denied, true, ""},
		"skipped":                        {"OPS-25", func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.Skip("no shell") }, false, all},
		"a panic":                        {"OPS-26", func(ginkgo.SpecContext, *conformance.Case) error { panic("a bug") }, false, all},
		"not applicable":                 {"OPS-24", func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.NotApplicable("no TLS") }, false, ""},
	} {
		for _, selected := range []bool{true, false} {
			withGates(t, withEvidence(c.body), c.gate)
			s := newTestRun(t)
			if c.accepted {
				s.results.accepted = []report.Acceptance{{Check: c.gate, Until: "2999-01-01"}}
			}
			if selected {
				s.runParallel(t.Context(), registry.Checks[0])
			}
			var blocked []string
			for _, next := range disruptiveChecks() {
				if by := (report.BlockedError{}); errors.As(s.gates.disruptionBlocked(next), &by) && by.By == c.gate && by.NotRun {
					blocked = append(blocked, next.Check.ID)
				}
			}
			_, reported := s.results.result(c.gate)
			got := strings.Join(blocked, " ")
			if got != c.blocked {
				t.Errorf("%s, selected %t: blocked %q, want %q", name, selected, got, c.blocked)
			}
			if reported != (selected || got != "") {
				t.Errorf("%s, selected %t: in the report: %t", name, selected, reported)
			}
			if waived := c.accepted && c.blocked != all; waived != (len(s.results.remarks) == 1) {
				t.Errorf("%s, selected %t: got the remarks %q", name, selected, s.results.remarks)
			}
		}
	}
}

// A run can last hours, so a gate that has passed says nothing about the next disruption.
func TestGatesAreEvaluatedBeforeEachDisruption(t *testing.T) {
	var finding error
	withGates(t, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
		_, err := conformance.Share(ctx, r, "next restart", func(context.Context) (bool, error) { return true, finding })
		return err
	}, "OPS-23")
	s := newTestRun(t)
	s.runParallel(t.Context(), registry.Checks[0])
	next := registered{Kind: conformance.Chaos}
	if err := s.gates.decide(t.Context(), next, fault.GateScope{}); err != nil {
		t.Fatalf("before the change: %v", err)
	}
	finding = errors.New("the PVC is Terminating")
	if err := s.gates.decide(t.Context(), next, fault.GateScope{ObjectsOnly: true, LaterPart: true}); err != nil {
		t.Errorf("a later part of a fault was refused because of the earlier one: %v", err)
	}
	var blocked report.BlockedError
	if err := s.gates.decide(t.Context(), next, fault.GateScope{}); !errors.As(err, &blocked) || blocked.By != "OPS-23" {
		t.Errorf("got %v, want it blocked by OPS-23", err)
	}
	if result, _ := s.results.result("OPS-23"); result.Status != report.Failed {
		t.Errorf("the report has the status %s, want the failure", result.Status)
	}
}

func TestUntestedChangeBlocksOnlyAnOutage(t *testing.T) {
	withGates(t, func(_ ginkgo.SpecContext, r *conformance.Case) error {
		r.WarnOf(conformance.UntestedChange, "the next start changes the listener")
		return nil
	}, "OPS-18")
	for _, outage := range []bool{false, true} {
		err := newTestRun(t).gates.decide(t.Context(), registered{Kind: conformance.Chaos}, fault.GateScope{Outage: outage})
		if (err != nil) != outage {
			t.Errorf("with an outage: %t: got %v", outage, err)
		}
	}
}
