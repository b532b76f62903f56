package run

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// blockedBy returns why a result blocks a disruption, or nil if it passed or the user accepts the risk. An acceptance
// may have been written for a dangerous finding, so it does not cover a timeout that hides the finding.
func (g *gates) blockedBy(gate report.Check, harmless bool) error {
	acceptable := harmless || gate.Denied
	switch {
	case gate.Status == report.Passed && g.outsideRun:
		g.results.store(gate)
		return nil
	case gate.Status == report.Passed, gate.Inapplicable:
		return nil
	case acceptable && g.results.accepts(gate) && gate.Status == report.Failed:
		g.results.storeGate(gate)
		return nil
	case acceptable && g.results.accepts(gate):
		g.results.remark("Restarts were permitted without the evidence of " + gate.ID + ", which is accepted: " + gate.Reason)
		return nil
	}
	g.results.storeGate(gate)
	var hint string
	if gate.Denied && g.vault.target != nil {
		hint = "; " + fault.HowToGrant(g.vault.target.Namespace)
	}
	if g.outsideRun {
		if harmless && len(g.library) > 0 && len(gate.Findings) > 0 {
			hint = fmt.Sprintf(". To accept it, add the check %s with the cause %s to the file of Options.Accepted", gate.ID, gate.Findings[0].Cause)
		}
		return fmt.Errorf("Vault might not recover (restart precondition %s %s): %s%s", gate.ID, gate.Status, g.results.describeGate(gate), hint)
	}
	reason := gate.ID + " failed, so " + g.notDisrupted() + ": fix that finding first"
	if gate.Status != report.Failed {
		reason = gate.ID + " could not verify that a restart is safe, so " + g.notDisrupted() + ": fix the cause that it reports"
	}
	if acceptable {
		reason += ", or accept it with --accepted"
	}
	if !slices.Contains(g.plan.required, gate.ID) { // the verdict lists only the findings of the profile
		reason += ". " + gate.ID + " reports: " + g.results.describeGate(gate)
	}
	return report.BlockedError{By: gate.ID, NotRun: true, Reason: reason + hint}
}

func (g *gates) notDisrupted() string {
	if g.disrupted.Load() {
		return "this run performs no further restarts or faults"
	}
	return "nothing was restarted and no fault was injected"
}

// describeGate returns what a gate observed, followed by the fix of its first finding.
func (rs *results) describeGate(gate report.Check) string {
	results := []report.Check{gate}
	advise(results, conformance.Checks())
	text := strings.Join(slices.Compact(strings.Split(gate.Reason, "\n")), "; ")
	if findings := results[0].Findings; len(findings) > 0 && findings[0].Advice != nil && findings[0].Advice.Fix != "" {
		text += ". " + findings[0].Advice.Fix
	}
	return rs.secrets.printable(strings.TrimSuffix(text, "."))
}

// checkNumber returns the numeric part of the check's ID.
func checkNumber(c conformance.Check) int {
	n, _ := strconv.Atoi(c.ID[len(c.ID)-2:]) // idForm guarantees two digits
	return n
}

// disruptionBlocked returns an error if a disruptive check must not run, for example because a restart precondition or a rehearsal
// failed and the next restart could cause an outage. It returns nil for every other check.
func (g *gates) disruptionBlocked(next registered) error {
	if next.Kind == conformance.Conformance && (next.Check.Concurrency != conformance.Disturbs || next.Check.Last) {
		return g.restartBlocked(next) // a Last check may restart a pod too
	}
	if g.plan.lacksUnsealer(next) {
		by, why := g.plan.whyNoUnsealer()
		return report.BlockedError{By: by, NotRun: true, Reason: "nothing was restarted, because " + why}
	}
	if err := g.restartBlocked(next); err != nil {
		return err
	}
	for _, c := range conformance.Checks() {
		if !c.Rehearsal {
			continue
		}
		switch result, _ := g.results.result(c.ID); result.Status {
		case report.Failed:
			reason := "the restart test " + c.ID + " failed, so this run performs no further restarts or faults"
			return report.BlockedError{By: c.ID, NotRun: true, Reason: reason}
		case report.Inconclusive:
			return outcome.Skipped{Reason: "the restart test " + c.ID + " was inconclusive, so this run performs no further restarts or faults"}
		}
	}
	restartCheck := cmp.Or(append(checksOfGate(conformance.GateUnprovenUnsealer), "a restart test")...)
	result, _ := g.results.result(restartCheck)
	if next.InjectsFault() && g.plan.unsealerUnproven() && withoutStandby(g.plan.traits) == "" && result.Status != report.Passed {
		return outcome.Skipped{Reason: "no fault is injected until " + restartCheck + " has verified on a standby that restarted pods are " +
			"unsealed, and that check did not run: add it to --run-checks or to your profile"}
	}
	return nil
}

// unsealerUnproven reports whether the run depends on an inferred unsealer, or on unseal keys that it has not tested.
func (pl *planner) unsealerUnproven() bool {
	return pl.traits.Unsealing == target.UnsealInferred || pl.unsealsItself()
}
