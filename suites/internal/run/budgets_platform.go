package run

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// defaultRoutingDelay is the routing delay that the built-in budgets include: kube-proxy's default minSyncPeriod.
	defaultRoutingDelay = time.Second
	// routingTimeout bounds the measurement, including the start of its pod.
	routingTimeout = 4 * time.Minute
)

// allowForRouting measures the cluster's routing delay before any fault, and adds it to the built-in budgets.
func (in *inspector) allowForRouting(ctx context.Context) error {
	selected := in.plan.applicableIDs(conformance.Checks())
	if !slices.ContainsFunc(selected, func(id string) bool { return isChaos(id) && lookup(id).Check.Budget.Election > 0 }) {
		return nil
	}
	placement, err := in.vault.target.HelperPlacement(ctx)
	if err != nil {
		return err
	}
	measuring, cancel := context.WithTimeout(ctx, routingTimeout)
	defer cancel()
	opts := probe.Options{RunID: in.vault.runID, Image: in.vault.proberImage(in.plan.opts), Placement: placement}
	delay, err := probe.RoutingDelay(measuring, in.vault.target.Config, opts)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		in.results.remark("The budgets assume that the cluster applies a change of a Service within " + defaultRoutingDelay.String() +
			", because that could not be measured: " + bounded.Sentence(err) + ".")
		return nil
	}
	in.plan.budgets.routing = routingAllowance(delay)
	if in.plan.budgets.routing > 0 {
		before := in.plan.budgets.current
		in.plan.budgets.current, in.plan.budgets.longer, _ = in.plan.budgets.builtIn.effective(in.plan.budgets.own, in.plan.traits, in.plan.budgets.routing, selected)
		in.results.remark(fmt.Sprintf("This cluster takes %s to apply a change of a Service, as measured without Vault before any fault; "+
			"kube-proxy's minSyncPeriod is the usual cause. %s",
			delay.Round(100*time.Millisecond), routingRemark(in.plan.budgets.routing, before, in.plan.budgets.current, selected)))
	}
	return nil
}

// routingAllowance returns the whole seconds by which a measured delay exceeds the usual one. The measurement starts
// slightly after the change, so it is rounded up. Up to twice the usual delay may be noise.
func routingAllowance(delay time.Duration) time.Duration {
	if delay <= 2*defaultRoutingDelay {
		return 0
	}
	return (delay + time.Second - 1).Truncate(time.Second) - defaultRoutingDelay
}

// withRouting adds an allowance to the budgets of outages that end when the Service routes to another pod.
func (b Budgets) withRouting(allowance time.Duration, t target.Traits) Budgets {
	extended := maps.Clone(b)
	// With the sidecar's handover, the old pod forwards requests until the Service has switched.
	extended.addRoutingDelay(allowance, !t.Fence)
	return extended
}

// addRoutingDelay extends those budgets in place, and their medians if toMedian is true.
func (b Budgets) addRoutingDelay(delay time.Duration, toMedian bool) {
	for id, budget := range b {
		if budget.Election == 0 || budget.BeforeRouting {
			continue
		}
		budget.P95 += delay
		if budget.Median > 0 && toMedian {
			budget.Median += delay
		}
		b[id] = budget
	}
}

// routingRemark describes how the allowance changed the budgets of the selected checks.
func routingRemark(allowance time.Duration, before, after Budgets, selected []string) string {
	var changes []string
	for _, id := range slices.Sorted(slices.Values(selected)) {
		if after[id].P95 != before[id].P95 {
			changes = append(changes, fmt.Sprintf("%s %s instead of %s", id, after[id].P95, before[id].P95))
		}
	}
	if len(changes) == 0 {
		return "No budget is extended for it."
	}
	return fmt.Sprintf("Clients wait that much longer in a failover, so the built-in budgets include an allowance of %s: %s.",
		allowance, strings.Join(changes, ", "))
}
