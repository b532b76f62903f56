package conformance

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func aFault() registered {
	c := good()
	c.ID, c.Breaks = "RES-01", "deletes the active pod"
	return registered{check: c, kind: Chaos}
}

func TestAnInferredUnsealerIsConfirmedBeforeAnyFault(t *testing.T) {
	withGates(t, nil, restartCheck)
	s := &session{failover: true, traits: target.Traits{Replicas: 3, Unsealing: target.UnsealInferred}, results: map[string]report.Check{}}
	for _, status := range []report.Status{"", report.Skipped} {
		s.results[restartCheck] = report.Check{Status: status}
		if err := s.disruptionBlocked(aFault()); err == nil || !strings.Contains(err.Error(), restartCheck) {
			t.Errorf("with %s %q: %v, want the fault held back", restartCheck, status, err)
		}
	}
	s.results[restartCheck] = report.Check{Status: report.Passed}
	if err := s.disruptionBlocked(aFault()); err != nil {
		t.Errorf("after a standby came back: %v", err)
	}
}

func TestManualUnsealBlocksEveryRestart(t *testing.T) {
	withGates(t, nil, unsealCheck)
	s := &session{failover: true, onKind: true, traits: target.Traits{Replicas: 1, Unsealing: target.UnsealManual}}
	var blocked report.BlockedError
	if err := s.disruptionBlocked(aFault()); !errors.As(err, &blocked) || blocked.By != unsealCheck || !blocked.NotRun {
		t.Errorf("got %v, want the fault blocked by %s", err, unsealCheck)
	}
	s.opts.Unseal = true
	if s.disruptionBlocked(aFault()) != nil {
		t.Errorf("with -unseal: %v", s.disruptionBlocked(aFault()))
	}
}

func TestOnlyTheUsersBudgetAppliesWithoutAFence(t *testing.T) {
	c := Check{ID: "RES-11", Needs: NeedFence, MeasuredWithout: NeedFence}
	s := &session{failover: true}
	if !s.measuresOnly(c) || s.outOfScope(c) != "" {
		t.Errorf("without a fence the check is not just measured: %q", s.outOfScope(c))
	}
	s.ownBudgets = Budgets{c.ID: {P95: time.Minute}}
	if s.measuresOnly(c) {
		t.Error("a budget given with -budgets is ignored")
	}
	s = &session{failover: true, traits: target.Traits{Fence: true}}
	if s.measuresOnly(c) {
		t.Error("a Vault with a fence is not held to the budget")
	}
}

func TestAPassWithoutABudgetDoesNotClaimItsTitle(t *testing.T) {
	for _, c := range []struct {
		without Need
		budget  time.Duration
		want    string
	}{
		{NeedFence, 0, "  only measured whether a standby takes over"},
		{NeedFence, time.Second, "  a standby takes over (budget 1 s)"},
		{0, 0, "  a standby takes over"},
	} {
		r := &Case{Check: Check{Title: "a standby takes over", MeasuredWithout: c.without}, Budget: c.budget}
		if line := report.Line(r.result(nil, time.Second)); !strings.HasSuffix(line, c.want) {
			t.Errorf("%+v: got %q", c, line)
		}
	}
}

func TestTheTokenOfALoadWithoutTLSIsShortLived(t *testing.T) {
	withCatalogue(t, aFault().check)
	s := &session{failover: true, selected: []string{"RES-01"}, traits: target.Traits{Plaintext: true}}
	if lifetime := s.loadLifetime(); lifetime <= 0 || lifetime > time.Hour {
		t.Errorf("the load may run for %s", lifetime)
	}
}
