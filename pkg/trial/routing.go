package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// RoutingLost is the cause of labels or endpoints that do not follow the leader.
var RoutingLost = conformance.Cause{
	ID: promisecheck.RoutingLost.Cause, Risk: conformance.RiskOutage,
	Problem: promisecheck.RoutingLost.Advice.Problem, Fix: promisecheck.RoutingLost.Advice.Fix,
}

// RoutingConverged waits until the Service follows the leader, and returns the violations of the routing promise so far.
func RoutingConverged(ctx context.Context, r *conformance.Case) error {
	if r.Traffic == nil && timeline.Sleep(ctx, recordDelay) != nil {
		return r.ObservationError(ctx.Err())
	}
	p := inject.AwaitRouting(ctx, r.Log)
	for i := range p.Violations {
		p.Violations[i].Check = r.Check.ID
	}
	return r.Violations(p)
}

// recordDelay is how long the state of a pod may take to reach the record while no load is running.
const recordDelay = 2500 * time.Millisecond
