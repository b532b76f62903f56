package nextstart

import (
	"context"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// OfConfig returns a body that evaluates Vault's configuration. If it finds nothing and a part of the configuration is
// not in the manifests, the check is skipped, because the defect may be in that part.
func OfConfig(evaluate func(*conformance.Case, *Start) error) func(context.Context, *conformance.Case) error {
	return UnlessHidden(func(ctx context.Context, r *conformance.Case) (failure, hidden error) {
		start := conformance.Observe(ReadManifests(ctx, r.Target))
		if !start.DevMode() {
			hidden = start.Config().Incomplete
		}
		return evaluate(r, start), hidden
	})
}

// UnlessHidden returns a body that is skipped if it finds nothing, and hidden explains what it could not evaluate.
func UnlessHidden(evaluate func(context.Context, *conformance.Case) (failure, hidden error)) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		failure, hidden := evaluate(ctx, r)
		if failure == nil && hidden != nil {
			return r.Skip("%v", hidden)
		}
		return failure
	}
}

// FirstPod returns the name of a pod for messages that need one.
func FirstPod(t *target.Target) string { return t.StatefulSet + t.Deployment + "-0" }

// MayBeShared reports whether a role that the manifests lack may be defined elsewhere, with access to pods.
func MayBeShared(role rbacv1.RoleRef) bool {
	return role.Kind == "ClusterRole" && role.Name != "system:auth-delegator"
}
