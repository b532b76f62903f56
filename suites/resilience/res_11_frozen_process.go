package resilience

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// stoppedFor is how long the active Vault stays frozen unless it is bypassed sooner. The liveness probe needs a
	// minute or more to restart it, so a restart cannot explain the recovery.
	stoppedFor = 15 * time.Second
	// longestStop is the upper limit for a Vault with slower elections.
	longestStop = 45 * time.Second
	// stopMargin is how long after the planned end the node resumes the process itself.
	stopMargin = 20 * time.Second
)

// A process that is frozen or blocked on a disk is worse than a dead one: its pod stays Ready for several seconds, its
// connections stay open, and it still considers itself active when it resumes. RES-17 tests a stalled disk under
// a running process.
var res11 = conformance.Check{
	ID: "RES-11", Area: area, Level: conformance.Should,
	Title:    "traffic moves away from a Vault that hangs",
	Profiles: conformance.ProfileFailover,
	Assertion: "when the active Vault hangs, traffic moves to another pod within the budget, " +
		"and the old pod acknowledges nothing when it resumes",
	Source: "post-mortem of a stalled fsync, viktorbarzin.me 2026-04-22; hashicorp/vault#18117",
	Observe: "SIGSTOP of the active pod's processes, then SIGCONT; " +
		"load through the active Service; the pod named in every response",
	Timeout:         20 * time.Minute,
	Needs:           conformance.NeedStandby | conformance.NeedActiveRoute | conformance.NeedFence,
	Breaks:          "freezes the active Vault with SIGSTOP",
	Uses:            conformance.ChaosMesh,
	MeasuredWithout: conformance.NeedFence | conformance.NeedActiveRoute,
	Duration:        21 * time.Second,
	// A stopped process keeps its connections open, so clients wait for their 2 s timeout in addition to the
	// election.
	Budget: conformance.Budget{P95: 8 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Traffic stays on a Vault that hangs",
		Impact:  "Clients wait for a process that never responds.",
		Fix:     "Configure a liveness or readiness probe with a timeout, and set a request timeout in clients.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

var _ = conformance.Assert(res11, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("freezing the active Vault under load, and resuming it")
	return runOnceWithinBudget(ctx, r, trial.Plan{
		Make: func(ctx context.Context, _ []target.PodState, active target.PodState) (fault.Fault, error) {
			lifetime := freezeDuration(trial.TraitsOf(ctx, r)) + r.RoutingDelay + trial.Overtime(r) + stopMargin
			return &fault.ProcessStop{Env: r.Faults, Pod: active.Pod.Name, Duration: lifetime}, nil
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			return trial.FlowUntilBypassed(ctx, r, injected, injected.At.Add(freezeDuration(trial.TraitsOf(ctx, r))+r.RoutingDelay))
		},
		Outage: r.Budget,
	}, func(g Gomega, res trial.Result) {
		g.Expect(res).To(failOverToStandby())
		if r.MeasuresOnly() {
			trial.RemarkIfNotBypassed(r, []trial.Result{res})
		} else {
			g.Expect(res).To(bypassFrozenPod())
		}
		ops := r.Traffic.Operations()
		if !slices.ContainsFunc(ops, func(op probe.Operation) bool { return op.Pod != "" }) {
			r.NotTested("responses do not name their pod, so it is unknown whether the resumed pod served or forwarded them; " +
				"RES-10 still detects stale reads and lost writes. To check this, set enable_response_header_hostname = true")
		}
		g.Expect(ops).To(haveNoneServedByOldLeader(r, res))
	})
})

// freezeDuration returns how long to freeze the active pod of a Vault with these traits.
func freezeDuration(t target.Traits) time.Duration {
	return min(trial.ElectionTime(t, stoppedFor), longestStop)
}

// bypassFrozenPod requires that service was restored before the process resumed, and not because it resumed.
func bypassFrozenPod() types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		routed := res.Routed()
		if routed.IsZero() || routed.After(res.Undone) {
			return fmt.Errorf("the Service did not switch away from pod %s between its freeze at %s and its resumption at %s; "+
				"a pod that hangs must be detected and bypassed", res.Active, trial.Clock(res.At), trial.Clock(res.Undone))
		}
		if res.Outage.LowerBound() {
			return fmt.Errorf("operations failed until %s, and pod %s was frozen from %s to %s; "+
				"another pod must serve clients before the frozen one resumes (first error: %s)",
				trial.Clock(res.Outage.End), res.Active, trial.Clock(res.At), trial.Clock(res.Undone), res.Outage.FirstError)
		}
		return nil
	})
}
