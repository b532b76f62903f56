package conformance

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault/inject"
)

// Injections describes how often a check disrupts Vault, so that the plan can state the largest number. The zero value
// means once in each trial.
type Injections struct {
	// Fixed, plus PerStandby for each standby, replaces the number of trials. A walk injects at most Fixed faults, or
	// one a minute if that is more.
	Fixed, PerStandby int
	// Rounds means that the check repeats those injections until it has reached the number of trials.
	Rounds bool
	// UntilTakeover means that trial.Repeat evaluates trial.TookOver, and so adds trials while the faulted pod is
	// reelected. The plan assumes that of your own Chaos checks if they declare nothing.
	UntilTakeover bool
	// Extra is the number of injections after the trials.
	Extra int
}

// backoffNote describes the only restart that MaxInjections does not count.
const backoffNote = "After a fault that restarts a container, the run may also delete that pod to reset the kubelet's backoff."

// maxInjections returns how often a check disrupts Vault at most. A trial that is discarded injects nothing.
func (s *session) maxInjections(c registered) int {
	declared, count := c.check.Injections, s.trials(c)
	standbys := max(s.traits.Replicas-1, 0)
	round := declared.Fixed + declared.PerStandby*standbys
	undeclared := c.custom && c.kind == Chaos && declared == Injections{}
	switch {
	case c.check.Estimate.Walk:
		count = max(int(s.opts.Walk/time.Minute), round)
	case round > 0 && declared.Rounds:
		count = (count + round - 1) / round * round
	case round > 0:
		count = round
	case (declared.UntilTakeover || undeclared) && !s.traits.Standalone:
		count = max(count, inject.MaxReelections)
	}
	return count + declared.Extra
}

// MaxInjections returns the largest number of faults and restarts that the checks inject. Shared trials count once.
func (p Plan) MaxInjections() (total int) {
	byOwner := map[string]int{}
	for _, d := range p.Disruptions {
		owner := trialOwner(d.Check)
		byOwner[owner] = max(byOwner[owner], d.MaxInjections)
	}
	for _, count := range byOwner {
		total += count
	}
	return total
}
