package conformance

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

var errNoPod = errors.New("no Vault pod was found")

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
		return nil, r.Proven(errNoPod)
	}
	return found, nil
}
