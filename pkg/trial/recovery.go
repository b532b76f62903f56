package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// watchReturn calls Return aside. The function that it gives ends that, and returns its error.
func (p Plan) watchReturn(ctx context.Context, hit Struck) func() error {
	if p.Return == nil {
		return func() error { return nil }
	}
	ctx, end := context.WithCancel(ctx)
	seen := make(chan error, 1)
	go func() { seen <- p.Return(ctx, hit) }()
	return func() error {
		end()
		return <-seen
	}
}

// notWhole judges a Vault that is not whole in time. On a machine that stands still its pods may only be
// slow to say what they are: that is no judgement, as long as Kubernetes takes all of them for ready and
// clients are served again. Where all of them do answer, it is the active one that is wrong.
func notWhole(r *conformance.Case, res Result, left []target.PodState, wrong error) error {
	why := res.Overload()
	if why == "" || res.Outage.Open || left != nil && len(left) != r.Target.Replicas {
		return wrong
	}
	silent := left == nil // so is the API server
	for _, s := range left {
		if !s.Ready() || s.Err == nil && !s.Unsealed() {
			return wrong
		}
		silent = silent || s.Err != nil
	}
	if !silent {
		return wrong
	}
	return r.Spoiled("%w; but %s", wrong, why)
}

// stillSealed names who was to unseal the pods that stayed sealed, as the end of a message; it is
// empty if there is none.
func stillSealed(ctx context.Context, r *conformance.Case, states []target.PodState) string {
	for _, s := range states {
		if s.Err != nil || !s.Initialized || !s.Sealed {
			continue
		}
		who, err := r.Target.Unsealer(ctx)
		if err != nil {
			return ""
		}
		return leftSealed(s.Pod, r.Target.Container, who)
	}
	return ""
}

// leftSealed says what an unsealer missed.
func leftSealed(pod corev1.Pod, container, unsealer string) string {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == container && c.RestartCount > 0 {
			return fmt.Sprintf("; its container %s restarted in the same pod, and %s did not unseal it: the unsealer must watch Vault's seal status, not only new pods", container, unsealer)
		}
	}
	return fmt.Sprintf("; %s did not unseal it", unsealer)
}

// Reopened checks how long a restarted pod stayed sealed. Losing another pod in that time can lose quorum,
// so the limit is the budget of the check that restarts all pods at once.
func Reopened(r *conformance.Case, res Result, pod string) error {
	return inTime(r, res, r.BudgetOf(allPodsCheck), func(budget time.Duration) error {
		return reopened(res, pod, budget)
	})
}

// allPodsCheck is the check that restarts all pods at once.
const allPodsCheck = "RES-08"

func reopened(res Result, pod string, budget time.Duration) error {
	if budget <= 0 {
		return errors.New("no budget is set for unsealing a pod: set the budget of " + allPodsCheck)
	}
	var since time.Time // zero while it is not sealed
	for _, e := range res.Events {
		if e.Kind != timeline.Seal || e.Subject != pod || e.At.Before(res.At) {
			continue
		}
		switch {
		case e.Value == "sealed" && since.IsZero():
			since = e.At
		case e.Value != "sealed" && !since.IsZero():
			if took := e.At.Sub(since); took > budget {
				return fmt.Errorf("after %s (%s of %s), pod %s stayed sealed for %s, starting at %s, before it was unsealed; want at most %s, as after a restart of all pods (%s)",
					res.ID, res.Kind, res.Target, pod, Round(took), Clock(since), budget, allPodsCheck)
			}
			since = time.Time{}
		}
	}
	return nil
}
