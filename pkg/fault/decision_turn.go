package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// turnTimeout limits the wait for Vault before a disruption. Callers have already waited for its recovery.
	turnTimeout = 2 * time.Minute
	// redialTimeout is how long the Raft leader waits for a connection to the address of a deleted pod, plus the second
	// that Kubernetes cuts from its timestamps.
	redialTimeout = 11 * time.Second
)

// ErrUnsettled means that Vault has not recovered far enough to lose a pod.
var ErrUnsettled = errors.New("Vault cannot lose a pod now")

// peers is the part of target.Target that awaitTurn reads.
type peers interface {
	State(context.Context) ([]target.PodState, error)
	Healthy([]target.PodState) error
	Traits(context.Context) (target.Traits, error)
	CheckPeerRemoval(context.Context, target.Traits, time.Duration) error
}

// awaitTurn waits until Vault is healthy and Raft counts every pod for the quorum. A disruption that stops no pod is not
// refused while Vault is unhealthy; settled is then false.
func (e *Env) awaitTurn(ctx context.Context, vault peers, stopsPod bool) (settled bool, _ error) {
	var states []target.PodState
	var committed uint64
	proceeds := false
	retry := kube.Retry{Interval: 500 * time.Millisecond, Timeout: turnTimeout, Permanent: func(error) bool { return proceeds }}
	err := retry.Do(ctx, func(ctx context.Context) (err error) {
		states, err = vault.State(ctx)
		if err != nil {
			return err
		}
		if err := vault.Healthy(states); err != nil {
			proceeds = !stopsPod
			return err
		}
		active, _ := target.OnlyActive(states)
		committed = cmp.Or(committed, active.RaftIndex)
		for _, s := range states {
			if s.RaftIndex < committed {
				return fmt.Errorf("pod %s has %d of %d Raft log entries", s.Pod.Name, s.RaftIndex, committed)
			}
		}
		return nil
	})
	if proceeds {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("%w, because %w: find the cause with `%s`", ErrUnsettled, err, kubectl(e.Namespace, "describe", "pods"))
	}
	traits, err := vault.Traits(ctx)
	if err != nil {
		return false, err
	}
	// The sidecar of the hardened stack delays its pod's readiness instead.
	if traits.Raft() && len(states) > 1 && e.Target.SidecarContainer == "" {
		err = timeline.Sleep(ctx, min(redialTimeout, time.Until(lastStart(states).Add(redialTimeout))))
	}
	return true, cmp.Or(err, vault.CheckPeerRemoval(ctx, traits, 0))
}

// lastStart returns when a pod last started or became Ready. Until the leader has given up its old address, such a pod
// reports a healthy connection but does not count for the quorum. No status of an idle Vault shows this.
func lastStart(states []target.PodState) (last time.Time) {
	for _, s := range states {
		for _, c := range s.Pod.Status.ContainerStatuses {
			if c.State.Running != nil {
				last = timeline.Later(last, c.State.Running.StartedAt.Time)
			}
		}
		for _, c := range s.Pod.Status.Conditions {
			if c.Type == corev1.PodReady {
				last = timeline.Later(last, c.LastTransitionTime.Time)
			}
		}
	}
	return last
}
