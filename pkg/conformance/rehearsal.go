package conformance

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// number returns the numeric part of the check's ID.
func (c Check) number() int {
	n, _ := strconv.Atoi(c.ID[len(c.ID)-2:]) // idForm guarantees two digits
	return n
}

// disruptionBlocked returns an error if a disruptive check must not run, for example because a restart precondition or a rehearsal
// failed and the next restart could cause an outage. It returns nil for every other check.
func (s *session) disruptionBlocked(next registered) error {
	if next.kind == Conformance && (next.check.Concurrency != Disturbs || next.check.Last) {
		return s.restartBlocked(next) // a Last check may restart a pod too
	}
	if s.lacksUnsealer(next) {
		by, why := s.whyNoUnsealer()
		return report.BlockedError{By: by, NotRun: true, Reason: "nothing was restarted, because " + why}
	}
	if err := s.restartBlocked(next); err != nil {
		return err
	}
	for _, c := range Checks() {
		if !c.Rehearsal {
			continue
		}
		switch result, _ := s.result(c.ID); result.Status {
		case report.Failed:
			reason := "the restart test " + c.ID + " failed, so this run performs no further restarts or faults"
			return report.BlockedError{By: c.ID, NotRun: true, Reason: reason}
		case report.Inconclusive:
			return skipped{"the restart test " + c.ID + " was inconclusive, so this run performs no further restarts or faults"}
		}
	}
	restartCheck := cmp.Or(append(GateUnprovenUnsealer.checks(), "a restart test")...)
	result, _ := s.result(restartCheck)
	if next.injectsFault() && s.unsealerUnproven() && withoutStandby(s.traits) == "" && result.Status != report.Passed {
		return skipped{"no fault is injected until " + restartCheck + " has verified on a standby that restarted pods are " +
			"unsealed, and that check did not run: add it to --run-checks or to your profile"}
	}
	return nil
}

// unsealerUnproven reports whether the run depends on an inferred unsealer, or on unseal keys that it has not tested.
func (s *session) unsealerUnproven() bool {
	return s.traits.Unsealing == target.UnsealInferred || s.unsealsItself()
}

// MayReplaceVolume reports whether the user explicitly allowed the run to delete a standby's data volume. See also
// [Case.Permits].
func (r *Case) MayReplaceVolume() bool { return r.session.opts.ReplaceVolume }

// Runs reports whether the check with this ID is selected for the run and applies to this Vault.
func (r *Case) Runs(id string) bool { return slices.Contains(r.session.applicableIDs(Checks()), id) }
