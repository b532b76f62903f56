package routing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// endpointSyncTime is how long after a repair the old endpoints may still be in use. kube-proxy syncs once per second.
const endpointSyncTime = 2 * time.Second

var act10 = conformance.Check{
	ID: "ACT-10", Area: area, Level: conformance.Should,
	Title:     "a wrong active label is corrected",
	Assertion: "vault-active=true set manually on a standby is reverted within the budget, and no client request fails",
	Source:    "hashicorp/vault serviceregistration/kubernetes/retry_handler.go: Vault never reasserts a label",
	Observe:   "vault-active=true set on a standby through the API; labels in the timeline, and the load through the active Service",
	Timeout:   30 * time.Minute,
	Needs:     conformance.NeedStandby | conformance.NeedActiveRoute | conformance.NeedFence,
	Breaks:    "labels a standby as active",
	Uses:      conformance.PrivilegedPods,
	Duration:  11 * time.Second,
	Budget:    conformance.Budget{P95: 5 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "A manually set wrong label is not corrected",
		Impact:  "One kubectl command routes clients to a standby until an operator notices.",
		Fix:     "Run a sidecar or controller that reverts wrong labels, as the sidecar of the hardened stack does.",
	},
}

var _ = conformance.Assert(act10, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := requireActiveLabel(r, r.Traits); err != nil {
		return err
	}
	g.Expect(r.Budget).To(BeNumerically(">", 0), conformance.Because("no budget is set for the repair"))

	r.By("labeling a standby as active, and watching the label and the load")
	n := 0
	_, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(ctx context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
			standby, err := trial.Standby(r, states)
			if err != nil {
				return nil, err
			}
			return &fault.LabelTamper{Env: r.Faults, Pod: standby.Name, Label: trial.ActiveLabel(trial.TraitsOf(ctx, r))}, nil
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			return trial.FlowUntil(ctx, r, injected.At.Add(r.Budget+endpointSyncTime+r.RoutingDelay))
		},
	}, func(res trial.Result) error {
		n++
		wrong := lastEnd(labeled(res.Events, res.Target, res.At, res.Undone), res.At)
		r.Measure(trial.Name(r, n, "repair_ms"), float64(wrong.Sub(res.At).Milliseconds()))
		seen := probe.Measure(res.Events, res.At, wrong.Add(endpointSyncTime+r.RoutingDelay))
		return errors.Join(expectAll(ctx, r, res, revertLabel(r.Budget)), expectAll(ctx, r, seen, haveNoFailedOperation(res.Target)))
	})
	return err
})

// revertLabel succeeds if the wrong label was reverted within the budget.
func revertLabel(budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		spans := labeled(res.Events, res.Target, res.At.Add(budget), res.Undone)
		if len(spans) == 0 {
			return nil
		}
		still := spans[0].from
		return fmt.Errorf("standby %s is still labeled %s=true at %s, %s after the label was set manually; want it reverted within %s",
			res.Target, trial.ActiveLabel(res.Vault), trial.Clock(still), trial.Round(still.Sub(res.At)), budget)
	})
}

// haveNoFailedOperation succeeds if no operation failed between the label change and the end of the repair.
func haveNoFailedOperation(pod string) OmegaMatcher {
	return conformance.Matcher(func(seen probe.Availability) error {
		if seen.Total == seen.OK {
			return nil
		}
		example := ""
		if texts := slices.Sorted(maps.Keys(seen.Errors)); len(texts) > 0 {
			mostFrequent := slices.MaxFunc(texts, func(a, b string) int { return seen.Errors[a] - seen.Errors[b] })
			example = ", for example: " + mostFrequent
		}
		return fmt.Errorf("%d of %d operations failed while standby %s was labeled active%s; want none",
			seen.Total-seen.OK, seen.Total, pod, example)
	})
}
