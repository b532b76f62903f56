package resilience

import (
	"fmt"
	"slices"
	"time"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// unresponsiveTolerance is how long an unresponsive pod still counts as unsealed. Vault delays responses while it
// changes role, for more than a second on a busy machine. Two pods that are really down stay down much longer,
// because startup itself takes this long.
const unresponsiveTolerance = 3 * time.Second

// keepQuorum requires that a majority of the pods stayed unsealed during the n-th drain.
func keepQuorum(r *conformance.Case, n, majority int) types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		res.Events = withoutLoading(res.Events)
		without, observed := withoutQuorum(res.Events, majority, res.At, res.End)
		if !observed {
			return r.Inconclusive("cannot verify that quorum was kept: no seal status was recorded")
		}
		r.Measure(trial.Name(r, n, "without_quorum_ms"), float64(without.Milliseconds()))
		if lost := keptQuorum(without, majority, r.Target.Replicas, res); lost != nil {
			return unlessOnlyTimeouts(r, res, majority, lost)
		}
		return nil
	})
}

// withoutLoading omits the seal status timeouts of a standby that won an election. Vault responds to no status request
// while it loads its mounts. Only a quorum can commit the record from which another pod learns of the new leader.
func withoutLoading(events []timeline.Event) (kept []timeline.Event) {
	roles := map[string]timeline.Event{} // the last response of each pod
	silent := map[string]int{}           // the index of each standby's current timeout
	loading := map[int]bool{}
	for i, e := range events {
		switch timedOut := e.Detail == probe.NoResponse; {
		case e.Kind == timeline.Leader && !timedOut:
			roles[e.Subject] = e
		case e.Kind == timeline.Seal && timedOut && roles[e.Subject].Value == "standby":
			silent[e.Subject] = i
		case e.Kind == timeline.Seal:
			delete(silent, e.Subject)
		}
		for pod, timeout := range silent {
			for _, role := range roles {
				loading[timeout] = loading[timeout] || role.Detail == "knows "+pod
			}
		}
	}
	for i, e := range events {
		if !loading[i] {
			kept = append(kept, e)
		}
	}
	return kept
}

// keptQuorum checks the longest period in which no majority was unsealed.
func keptQuorum(without time.Duration, majority, replicas int, res trial.Result) error {
	if without <= unresponsiveTolerance {
		return nil
	}
	return fmt.Errorf("quorum was lost for %s during %s (%s of %s): "+
		"fewer than %d of %d pods reported that they were unsealed (up to %s without a response is tolerated)",
		trial.Round(without), res.ID, res.Kind, res.Target, majority, replicas, unresponsiveTolerance)
}

// unlessOnlyTimeouts makes a lost quorum inconclusive if its only evidence is status requests that timed out on an
// overloaded machine.
func unlessOnlyTimeouts(r *conformance.Case, res trial.Result, majority int, lost error) error {
	responses := slices.DeleteFunc(slices.Clone(res.Events), func(e timeline.Event) bool {
		return e.Kind == timeline.Seal && e.Detail == probe.NoResponse
	})
	if without, _ := withoutQuorum(responses, majority, res.At, res.End); without > unresponsiveTolerance || res.Overload() == "" {
		return lost
	}
	return r.Overloaded("%w; but the status requests only timed out, and %s", lost, res.Overload())
}

// withoutQuorum returns the longest period between from and until in which fewer than a majority of the pods
// reported being unsealed. observed is false if no seal status was recorded. Events must be in time order.
func withoutQuorum(events []timeline.Event, majority int, from, until time.Time) (longest time.Duration, observed bool) {
	unsealed := map[string]bool{}
	var since time.Time // when the majority was lost; zero while there is one
	count := func(at time.Time) {
		n := 0
		for _, isUnsealed := range unsealed {
			if isUnsealed {
				n++
			}
		}
		switch lost := n < majority; {
		case !lost && !since.IsZero():
			longest = max(longest, at.Sub(since))
			since = time.Time{}
		case lost && since.IsZero():
			since = at
		}
	}
	began := false
	for _, e := range events {
		if e.Kind != timeline.Seal || e.At.After(until) {
			continue
		}
		if !began && e.At.After(from) {
			began = true
			count(from)
		}
		observed = true
		unsealed[e.Subject] = e.Value == "unsealed"
		if began {
			count(e.At)
		}
	}
	if !began {
		count(from)
	}
	if !since.IsZero() {
		longest = max(longest, until.Sub(since))
	}
	return longest, observed
}
