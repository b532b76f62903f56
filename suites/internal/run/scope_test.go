package run

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func aFault() registered {
	c := good()
	c.ID, c.Breaks = "RES-01", "deletes the active pod"
	return registered{Check: c, Kind: conformance.Chaos}
}

func TestAnInferredUnsealerIsConfirmedBeforeAnyFault(t *testing.T) {
	withGates(t, nil, restartCheck)
	s := given{failover: true, traits: target.Traits{Replicas: 3, Unsealing: target.UnsealInferred}}.runner()
	for _, status := range []report.Status{"", report.Skipped} {
		s.results.checks[restartCheck] = report.Check{Status: status}
		if err := s.gates.disruptionBlocked(aFault()); err == nil || !strings.Contains(err.Error(), restartCheck) {
			t.Errorf("with %s %q: %v, want the fault held back", restartCheck, status, err)
		}
	}
	s.results.checks[restartCheck] = report.Check{Status: report.Passed}
	if err := s.gates.disruptionBlocked(aFault()); err != nil {
		t.Errorf("after a standby came back: %v", err)
	}
}

func TestManualUnsealBlocksEveryRestart(t *testing.T) {
	withGates(t, nil, unsealCheck)
	s := given{failover: true, onKind: true, traits: target.Traits{Replicas: 1, Unsealing: target.UnsealManual}}.runner()
	var blocked report.BlockedError
	if err := s.gates.disruptionBlocked(aFault()); !errors.As(err, &blocked) || blocked.By != unsealCheck || !blocked.NotRun {
		t.Errorf("got %v, want the fault blocked by %s", err, unsealCheck)
	}
	s.plan.opts.Unseal = true
	if s.gates.disruptionBlocked(aFault()) != nil {
		t.Errorf("with -unseal: %v", s.gates.disruptionBlocked(aFault()))
	}
}

func TestOnlyTheUsersBudgetAppliesWithoutAFence(t *testing.T) {
	c := conformance.Check{ID: "RES-11", Needs: conformance.NeedFence, MeasuredWithout: conformance.NeedFence}
	s := given{failover: true}.runner()
	if !s.plan.measuresOnly(c) || s.plan.outOfScope(c) != "" {
		t.Errorf("without a fence the check is not just measured: %q", s.plan.outOfScope(c))
	}
	s.plan.budgets.own = Budgets{c.ID: {P95: time.Minute}}
	if s.plan.measuresOnly(c) {
		t.Error("a budget given with -budgets is ignored")
	}
	s = given{failover: true, traits: target.Traits{Fence: true}}.runner()
	if s.plan.measuresOnly(c) {
		t.Error("a Vault with a fence is not held to the budget")
	}
}

func TestTheTokenOfALoadWithoutTLSIsShortLived(t *testing.T) {
	withCatalogue(t, aFault().Check)
	s := given{failover: true, selected: []string{"RES-01"}, traits: target.Traits{Plaintext: true}}.runner()
	if lifetime := s.plan.loadLifetime(); lifetime <= 0 || lifetime > time.Hour {
		t.Errorf("the load may run for %s", lifetime)
	}
}
