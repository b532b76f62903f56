package conformance

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

var errNoPod = errors.New("no Vault pod was found")

// Pods lists the Vault pods, ordered by name. Return its error unchanged: the check then fails if there is no pod,
// and is inconclusive if the pods cannot be listed.
func (r *Case) Pods(ctx context.Context) ([]corev1.Pod, error) { return some(ctx, r, r.Target.Pods) }

// State is like Pods, and adds the status that each Vault server reports.
func (r *Case) State(ctx context.Context) ([]target.PodState, error) {
	return some(ctx, r, r.Target.State)
}

func some[T any](ctx context.Context, r *Case, list func(context.Context) ([]T, error)) ([]T, error) {
	found, err := list(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	if len(found) == 0 {
		return nil, errNoPod
	}
	return found, nil
}
