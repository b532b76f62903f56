package trial

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// maxElectionTime is the time within which the standbys elect a leader, with raft's performance_multiplier 1.
const maxElectionTime = 10 * time.Second

// reelectedError means that only the faulted pod became active after a fault. With raft's default
// performance_multiplier, standbys wait 5 s or more before they request votes, and a pod that is back by then can win
// legitimately. One trial therefore does not show whether a standby can take over.
type reelectedError struct{ what string }

func (e reelectedError) Error() string { return e.what }

// TookOver checks that another pod took over from the faulted one. A Vault that only recovers on the same
// pod is not highly available. If that pod returned soon enough to win the election legitimately, the
// trial is inconclusive and Repeat runs more trials. A killed process may regain an HA lock that a standby has
// acquired earlier in the run.
func TookOver(res Result) error {
	if res.Phases.Elected == nil {
		return fmt.Errorf("no pod became active after %s (%s of %s); want a standby to take over from %s",
			res.ID, res.Kind, res.Target, res.Active)
	}
	if res.Vault.Standalone || !res.onlyFaultedPodReelected() {
		return nil
	}
	reelected := reelectedError{fmt.Sprintf("after %s (%s of %s), only %s itself became active again; "+
		"want a standby to take over", res.ID, res.Kind, res.Target, res.Active)}
	if downtime := res.electableAt().Sub(res.At); downtime >= ElectionTime(res.Vault, maxElectionTime) {
		return fmt.Errorf("%s while that pod is down, which it was for %s", reelected, Round(downtime))
	}
	// Other faults release the lock, or last long enough that a standby must take over.
	if res.lockMoved && res.Kind == (&fault.ProcessKill{}).Kind() {
		return nil
	}
	return new(conformance.Case).ObservationError(reelected)
}

// lockHasMoved reports whether the run has seen a standby acquire the HA lock in external storage. A restarted pod
// acquires that lock in the same way, so its success then shows that the lock of a lost pod becomes available.
func lockHasMoved(vault target.Traits, log *timeline.Log) bool {
	if vault.Lock().Life == 0 || vault.Deployment { // a Deployment's replacement pod would look like a standby
		return false
	}
	holders := map[string]bool{}
	for _, e := range log.Events() {
		if e.Kind == timeline.Leader && e.Value == "active" {
			holders[e.Subject] = true
		}
	}
	return len(holders) > 1
}

// onlyFaultedPodReelected reports whether the faulted pod, and no other, became active after the fault.
func (r Result) onlyFaultedPodReelected() bool {
	var active []string
	for _, e := range r.Events {
		if e.Kind == timeline.Leader && e.Value == "active" && !e.At.Before(r.At) && (r.End.IsZero() || e.At.Before(r.End)) {
			active = append(active, e.Subject)
		}
	}
	return len(active) > 0 && !slices.ContainsFunc(active, func(pod string) bool { return pod != r.Active })
}

// electableAt returns when the faulted pod could be elected again: when it was unsealed or, if it was never sealed,
// when the undo started. Being briefly unreachable does not count.
func (r Result) electableAt() time.Time {
	sealed := false
	for _, e := range r.Events {
		if e.Kind != timeline.Seal || e.Subject != r.Active || e.At.Before(r.At) {
			continue
		}
		if sealed && e.Value == "unsealed" {
			return e.At
		}
		sealed = sealed || e.Value == "sealed"
	}
	return r.Ending
}

// enough reports whether the requested number of trials has run, plus any extra trials needed to determine whether
// a standby can take over.
func enough(errs []error, completed, requested int) bool {
	return completed >= requested && (completed >= inject.MaxReelections || !allReelected(errs, completed))
}

// allReelected reports whether every trial ended with only the faulted pod active again.
func allReelected(errs []error, trials int) bool {
	return len(errs) == trials && !slices.ContainsFunc(errs, func(err error) bool { return !isReelected(err) })
}

func isReelected(err error) bool {
	return errors.As(err, new(reelectedError))
}

// resolveReelections drops the reelection errors if another pod took over in some trial. If none did, the result is
// inconclusive: with two pods, a healthy Vault reelects the same pod four times in 1 of 16 runs.
func resolveReelections(errs []error, trials int) []error {
	switch {
	case !allReelected(errs, trials):
		return slices.DeleteFunc(slices.Clone(errs), isReelected)
	case trials >= inject.MaxReelections:
		return []error{new(conformance.Case).Inconclusive("no standby took over in any of %d trials, "+
			"but the faulted pod always returned in time to compete: rerun with more --trials; first: %v", trials, errs[0])}
	default:
		return errs
	}
}
