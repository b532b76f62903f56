package trial

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// successorPollInterval is how often the pods are polled for the active one. Each poll needs a port-forward, which takes
// CPU time from the election. The prober records the exact end of the election.
const successorPollInterval = 500 * time.Millisecond

// AwaitSuccessor waits until a pod other than old reports that it is active, and returns its name. It
// returns "" if the context ends first.
func AwaitSuccessor(ctx context.Context, t *target.Target, old string) string {
	var successor string
	_ = wait.PollUntilContextCancel(ctx, successorPollInterval, true, func(ctx context.Context) (bool, error) {
		states, err := t.State(ctx)
		if err != nil {
			return false, nil // retry until the deadline
		}
		for _, s := range states {
			if s.IsSelf && s.Pod.Name != old {
				successor = s.Pod.Name
			}
		}
		return successor != "", nil
	})
	return successor
}

// FlowUntil keeps the load running until the given time, which may be in the past.
func FlowUntil(ctx context.Context, r *conformance.Case, at time.Time) error {
	left := time.Until(at)
	if left <= 0 {
		return nil
	}
	return r.ObservationError(r.Traffic.Flow(ctx, left))
}

// Standby picks a standby using the run's seed. It skips the check if Vault has no standby.
func Standby(r *conformance.Case, states []target.PodState) (corev1.Pod, error) {
	var standbys []corev1.Pod
	for _, s := range states {
		if !s.IsSelf {
			standbys = append(standbys, s.Pod)
		}
	}
	if len(standbys) == 0 {
		return corev1.Pod{}, r.Skip("there is no standby to inject the fault into")
	}
	return standbys[r.Rand.IntN(len(standbys))], nil
}

// CaughtUp waits until the timeline contains the pod states and the reads and writes through the Service up to now,
// except for at most one operation. Unless several operations hang, it returns sooner than Traffic.Sync.
func CaughtUp(ctx context.Context, r *conformance.Case) error {
	now := time.Now()
	return inject.CaughtUp(ctx, r.Traffic, r.Log, now.Add(-probe.Lag), now)
}
