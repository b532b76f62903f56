package resilience

import (
	"context"
	"errors"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// Raft's heartbeats bypass the disk and the API port, and tolerate lost packets. A degraded pod therefore stays the
// leader unless something outside Vault moves leadership.
var res17 = conformance.Check{
	ID: "RES-17", Area: area, Level: conformance.Should,
	Title: "traffic moves away from a degraded pod",
	Assertion: "when the active pod has a stalled or slow disk, a blocked API port, packet loss or a starved CPU, " +
		"clients are served within the budget while the fault lasts",
	Source: "hashicorp/vault#3725, hashicorp/vault#29033, hashicorp/raft#503",
	Observe: "1 or 10 disk writes per second, a blocked API port, 30% packet loss and 1% of a CPU, " +
		"each once on the active pod; load through the active Service",
	Timeout:         60 * time.Minute, // covers all faults; each has its own timeout
	Needs:           conformance.NeedStandby | conformance.NeedBootstrap,
	MeasuredWithout: conformance.NeedBootstrap,
	Breaks:          "degrades the disk, the network and the CPU of the active pod",
	Uses:            conformance.ChaosMesh,
	ExactIDOnly:     true,
	Duration:        2 * time.Minute,
	// The sidecar watches a pod for several seconds before it acts, so that a short delay causes no failover. The rest
	// is the budget of a killed Vault; see RES-02.
	Budget: conformance.Budget{P95: 15 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A degraded pod stays active",
		Impact:  "One slow disk or network causes an outage, although the standbys are healthy.",
		Fix: "On the hardened stack, update the sidecar, and do not set MOVE_LEADER=false. Otherwise, alert on " +
			"vault.raft.commitTime and on a probe that writes through the Service, and then kill the active Vault " +
			"with SIGKILL: a step-down can hang on a stalled disk.",
	},
	Injections: conformance.Injections{Fixed: len(degradations)},
}

var degradations = catalog.Of("RES-17")

var degradedLeader = conformance.Cause{ID: "degraded-pod-stays-active"}

var _ = conformance.Assert(res17, conformance.Chaos, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	var steps []schedule.Step
	for i, kind := range degradations {
		steps = append(steps, schedule.Step{N: i + 1, Kind: string(kind), Target: "the active pod"})
	}
	r.By("degrading the active pod under load, in %d ways", len(steps))
	followed, err := trial.Follow(ctx, r, steps,
		func(s schedule.Step) trial.Plan { return degradeActive(r, catalog.Name(s.Kind)) },
		func(_ schedule.Step, res trial.Result) error { return evaluateDegraded(r, res) })
	if err != nil {
		return err
	}
	err = reportLeftOut(r, followed)
	if err != nil {
		return err
	}
	return r.ObservationError(trial.ResetBackoff(ctx, r, followed.Results[len(followed.Results)-1]))
})

// degradeActive holds a fault until another pod serves the clients, or twice as long as RES-11 freezes a pod. A few
// seconds without a failed request are not enough, because packet loss also has those.
func degradeActive(r *conformance.Case, kind catalog.Name) trial.Plan {
	hold := 2*freezeDuration(r.Traits) + r.RoutingDelay
	return trial.Plan{
		Make: atActive(r, kind, hold+trial.Overtime(r)+stopMargin),
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			return trial.FlowUntilBypassed(ctx, r, injected, injected.At.Add(hold))
		},
		Outage: r.Budget,
	}
}

// evaluateDegraded applies the budget. Without one, it warns about an outage that no failover ended.
func evaluateDegraded(r *conformance.Case, res trial.Result) error {
	if r.MeasuresOnly() && outageWithoutFailover(res) {
		r.WarnOf(degradedLeader.Of(res.Kind), "clients were out for %s of the %s that %s of %s lasted, and no standby took "+
			"them over: Vault replaces its active pod only when that pod stops its heartbeats or loses its lock",
			trial.Round(min(res.Outage.Length(), res.Ending.Sub(res.At))), trial.Round(res.Ending.Sub(res.At)), res.Kind, res.Target)
	}
	return trial.Measured(r, []trial.Result{res})
}

// outageWithoutFailover reports whether clients were out, and no other pod served them before the fault was undone.
func outageWithoutFailover(res trial.Result) bool {
	replaced := !res.Elected().IsZero() && res.Elected().Before(res.Ending)
	return res.Outage.LowerBound() || res.Outage.Length() > 0 && !replaced
}

// reportLeftOut names the faults that this cluster does not support. It returns an error if that leaves none, or if a
// fault was skipped for another reason.
func reportLeftOut(r *conformance.Case, followed trial.Followed) error {
	for _, why := range followed.LeftOut {
		if len(followed.Results) == 0 || !errors.Is(why, fault.ErrUnavailable) {
			return why
		}
		r.NotTested("a fault was left out: %v", why)
	}
	return nil
}
