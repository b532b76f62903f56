package run

import (
	"cmp"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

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
