package resilience

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// stoppedFor is how long the active stays stopped unless it is bypassed sooner: shorter than the
	// minute or more after which its liveness probe has it restarted, so that what helps is not that.
	stoppedFor = 15 * time.Second
	// longestStop is how long it may stay so where elections take longer.
	longestStop = 45 * time.Second
	// stopMargin is how much longer than the stop its node waits before it ends it
	// itself.
	stopMargin = 20 * time.Second
)

// A process that is stopped, or waits for a disk for ever, is worse than a dead one: its
// pod is Ready for some seconds more, its connections stand, and it still thinks that it
// is the active one when it wakes up. A disk that stalls under a process that lives is not
// judged: raft sends its heartbeats past the disk, so the others have no reason to elect.
var res11 = conformance.Check{
	ID: "RES-11", Area: area, Level: conformance.Should,
	Assertion:       "when the active Vault hangs, traffic moves to another pod within the budget, and the old pod acknowledges nothing when it resumes",
	Source:          "post-mortem of a stalled fsync, viktorbarzin.me 2026-04-22; hashicorp/vault#18117",
	Observe:         "SIGSTOP of the active pod's processes, then SIGCONT; load through the active Service; the pod named in every response",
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
}

var _ = conformance.It(res11, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	return once(ctx, r, trial.Plan{
		Make: func(ctx context.Context, _ []target.PodState, active target.PodState) (fault.Fault, error) {
			return &fault.ProcessStop{Env: r.Faults, Pod: active.Pod.Name, Duration: stopOf(trial.TraitsOf(ctx, r)) + stopMargin}, nil
		},
		Hold: func(ctx context.Context, hit trial.Struck) error {
			return trial.FlowUntilBypassed(ctx, r, hit, hit.At.Add(stopOf(trial.TraitsOf(ctx, r))))
		},
		Outage: r.Budget,
	}, func(res trial.Result) error {
		if err := trial.TookOver(res); err != nil {
			return err
		}
		if r.MeasuresOnly() {
			trial.RemarkIfNotBypassed(r, []trial.Result{res})
		} else if err := bypassed(res); err != nil {
			return err
		}
		ops := r.Traffic.Operations()
		if !slices.ContainsFunc(ops, func(op probe.Operation) bool { return op.Pod != "" }) {
			r.Warn("responses do not name their pod, so it is unknown whether the resumed pod served or forwarded them; RES-10 still detects stale reads and lost writes. To check this, set enable_response_header_hostname = true")
		}
		return noneAcknowledged(r, res, ops)
	})
})

// stopOf is how long the active pod of such a Vault is stopped.
func stopOf(t target.Traits) time.Duration {
	return min(trial.ElectionTime(t, stoppedFor), longestStop)
}

// bypassed judges that clients were served again before the process went on, and not
// because it did.
func bypassed(res trial.Result) error {
	routed := res.Routed()
	if routed.IsZero() || routed.After(res.Undone) {
		return fmt.Errorf("the Service did not switch away from pod %s between its freeze at %s and its resumption at %s; a pod that hangs must be detected and bypassed",
			res.Active, trial.Clock(res.At), trial.Clock(res.Undone))
	}
	if res.Outage.Failed > 0 && !res.Outage.End.Before(res.Undone) {
		return fmt.Errorf("operations failed until %s, and pod %s was frozen from %s to %s; another pod must serve clients before the frozen one resumes (first error: %s)",
			trial.Clock(res.Outage.End), res.Active, trial.Clock(res.At), trial.Clock(res.Undone), res.Outage.FirstError)
	}
	return nil
}
