package conformance

import (
	"context"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Pods lists the Vault pods, ordered by name. If no pod exists, the check fails, whatever it returns; use
// [target.Target.Pods] to tolerate that. If the pods cannot be listed, the error is inconclusive.
func (r *Case) Pods(ctx context.Context) ([]corev1.Pod, error) {
	return listNonEmpty(ctx, r, r.Target.Pods)
}

// State is like Pods, and adds the status that each Vault server reports.
func (r *Case) State(ctx context.Context) ([]target.PodState, error) {
	return listNonEmpty(ctx, r, r.Target.State)
}

func listNonEmpty[T any](ctx context.Context, r *Case, list func(context.Context) ([]T, error)) ([]T, error) {
	found, err := list(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	if len(found) == 0 {
		return nil, r.Proven(outcome.ErrNoPod)
	}
	return found, nil
}

// HelperPods returns a launcher for helper pods in a namespace, with the tolerations and pull secrets that they
// need. purpose describes them in errors. To run the prober, give a container the image [Case.ProberImage].
func (r *Case) HelperPods(ctx context.Context, namespace, purpose string) (probe.Pods, error) {
	placement, err := r.Target.HelperPlacement(ctx)
	return probe.Pods{
		Client: r.Target.Client, Namespace: namespace, Purpose: purpose, Placement: placement, Config: r.Target.Config,
	}, err
}

// WaitHealthy waits up to timeout until Vault is healthy, and returns the pod states. Once a wait has timed out, the
// next ones take at most 10 s until Vault has recovered: otherwise, each remaining check would delay the verdict.
func (r *Case) WaitHealthy(ctx context.Context, timeout time.Duration) ([]target.PodState, error) {
	defer r.Waited(report.WaitForVault, time.Now())
	return r.host.Fixtures.health.wait(ctx, r.Target, timeout)
}

// healthWaiter remembers whether the last wait for a healthy Vault timed out.
type healthWaiter struct{ timedOut atomic.Bool }

func (w *healthWaiter) wait(ctx context.Context, vault healthyVault, timeout time.Duration) ([]target.PodState, error) {
	if w.timedOut.Load() {
		timeout = min(timeout, recheckTimeout)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	states, err := vault.WaitHealthy(limited)
	if err == nil || ctx.Err() == nil { // a wait that its check cut short shows nothing
		w.timedOut.Store(err != nil)
	}
	return states, err
}

// recheckTimeout limits the wait for a Vault that did not become healthy for an earlier check.
const recheckTimeout = 10 * time.Second

// healthyVault is the part of target.Target that healthWaiter uses.
type healthyVault interface {
	WaitHealthy(context.Context) ([]target.PodState, error)
}
