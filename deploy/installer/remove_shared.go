package installer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// shared wraps a step that removes something shared by all Vaults in the cluster. If the user lacks permission, the
// step is skipped with a message.
func (r *remover) shared(what string, step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := step(ctx)
		if apierrors.IsForbidden(err) {
			r.notef("%s was kept, if it exists: you lack permission to remove it (%v)", what, err)
			return nil
		}
		return err
	}
}

// ingress removes the ingress if it belongs to this Vault.
func (r *remover) ingress(ctx context.Context) error {
	own, err := r.ownsIngress(ctx)
	if err != nil || !own {
		return err
	}
	if err := traefik.Remove(ctx, r.config, traefik.Options{}); err != nil {
		return fmt.Errorf("removing the ingress: %w", err)
	}
	return nil
}

// ownsIngress reports whether the ingress routes to this Vault. One without a route was partially deployed or removed,
// and is removed with the last managed Vault.
func (r *remover) ownsIngress(ctx context.Context) (bool, error) {
	to, err := traefik.LeadsTo(ctx, r.client)
	if err != nil || to != "" {
		return to == r.Namespace, err
	}
	otherVaults, err := r.otherVaults(ctx)
	if err != nil || len(otherVaults) > 0 {
		return false, err
	}
	return kube.HasNamespace(ctx, r.client, traefik.Namespace)
}

// chaos removes Chaos Mesh with the last managed Vault.
func (r *remover) chaos(ctx context.Context) error {
	otherVaults, err := r.otherVaults(ctx)
	if err != nil || len(otherVaults) > 0 {
		return err
	}
	err = chaosmesh.Remove(ctx, r.config, chaosmesh.Options{})
	if errors.Is(err, chaosmesh.ErrInUse) {
		r.notef("%v, so it was kept with all its objects: run remove again when it is no longer needed", err)
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("removing Chaos Mesh: %w; if a run left a fault behind, undo it with `vaultproof recover --context CONTEXT`", err)
	}
	if err != nil {
		return fmt.Errorf("removing Chaos Mesh: %w", err)
	}
	return nil
}

// otherVaults returns the other namespaces that have a managed Vault.
func (r *remover) otherVaults(ctx context.Context) ([]string, error) {
	sets, err := r.client.AppsV1().StatefulSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy + ",app.kubernetes.io/name=vault"})
	if err != nil {
		return nil, fmt.Errorf("looking for other Vaults that vaultproof deployed: %w", err)
	}
	var names []string
	for _, set := range sets.Items {
		if set.Namespace != r.Namespace {
			names = append(names, set.Namespace)
		}
	}
	return names, nil
}

// runner removes the suites' service account and namespace, which persist between runs, with the last managed Vault.
func (r *remover) runner(ctx context.Context) error {
	otherVaults, err := r.otherVaults(ctx)
	if err != nil || len(otherVaults) > 0 {
		return err
	}
	if run, err := fault.Alive(ctx, r.client); err != nil || run != "" {
		return nil // a run from a workstation has no pod there, but may need it
	}
	there, err := r.cluster.Inventory(ctx, target.SystemNamespace)
	if err != nil || !onlyRunner(append(there.Ours, there.Others...)) {
		return err
	}
	if why := there.Spare(); why != "" {
		if len(there.Ours) > 0 {
			r.notef("namespace %s, which holds the service account of the suites, was kept, because %s", target.SystemNamespace, why)
		}
		return nil
	}
	return r.cluster.Delete(ctx, kube.Objects{{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": target.SystemNamespace},
	}}})
}

// onlyRunner reports whether the suites' namespace holds only their service account, and no nightly or active run.
func onlyRunner(there kube.Objects) bool {
	return !slices.ContainsFunc(there, func(o *unstructured.Unstructured) bool {
		return o.GetKind() != "ServiceAccount" || o.GetName() != target.RunnerAccount
	})
}

// priority removes Vault's PriorityClass unless another Vault uses it, whose pods could then not be recreated.
func (r *remover) priority(ctx context.Context) error {
	otherVaults, err := r.otherVaults(ctx)
	if err != nil {
		return err
	}
	if len(otherVaults) > 0 {
		r.notef("PriorityClass vaultproof-vault was kept, because the Vault in namespace %s needs it", strings.Join(otherVaults, ", "))
		return nil
	}
	return r.cluster.Delete(ctx, kube.Objects{{Object: map[string]any{
		"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": map[string]any{"name": "vaultproof-vault"},
	}}})
}
