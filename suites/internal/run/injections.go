package run

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
)

// backoffNote describes the only restart that MaxInjections does not count.
const backoffNote = "After a fault that restarts a container, the run may also delete that pod to reset the kubelet's backoff."

// maxInjections returns how often a check disrupts Vault at most. A trial that is discarded injects nothing.
func (pl *planner) maxInjections(c registered) int {
	declared, count := c.Check.Injections, pl.trials(c)
	standbys := max(pl.traits.Replicas-1, 0)
	round := declared.Fixed + declared.PerStandby*standbys
	undeclared := c.Custom && c.Kind == conformance.Chaos && declared == conformance.Injections{}
	switch {
	case c.Check.Estimate.Walk:
		count = max(int(pl.opts.Walk/time.Minute), round)
	case round > 0 && declared.Rounds:
		count = (count + round - 1) / round * round
	case round > 0:
		count = round
	case (declared.UntilTakeover || undeclared) && !pl.traits.Standalone:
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
