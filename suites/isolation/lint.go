package isolation

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ofPlacement evaluates the scheduling constraints of the pod template for vaultproof lint.
func ofPlacement(evaluate func(placement) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		return evaluate(placementOf(r.Target, conformance.Observe(r.Target.Template(ctx))))
	}
}

// hasGroup reports whether the manifests contain an object of an API group.
func hasGroup(r *conformance.Case, group string) bool {
	list, err := r.Target.Client.Discovery().ServerGroups()
	return err == nil && slices.ContainsFunc(list.Groups, func(g metav1.APIGroup) bool { return g.Name == group })
}

const policiesEnforced = "whether the CNI enforces the policies"

// ofPolicies evaluates the NetworkPolicies as they are written.
func ofPolicies(evaluate func(context.Context, *conformance.Case, podSelectors, corev1.PodTemplateSpec) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		template := conformance.Observe(r.Target.Template(ctx))
		around := conformance.Observe(survey(ctx, r.Target))
		return unlessForeignPolicies(ctx, r, evaluate(ctx, r, around, template))
	}
}

// unlessForeignPolicies returns a finding about the NetworkPolicies, unless a CNI's own policies apply too.
func unlessForeignPolicies(ctx context.Context, r *conformance.Case, finding error) error {
	if finding == nil {
		return nil
	}
	foreign, err := kube.ForeignNetworkPolicy(ctx, r.Target.Client, r.Target.Namespace)
	if err != nil {
		return r.Inconclusive("%v, unless the CNI has policies of its own: %w", finding, err)
	}
	// Manifests use another API group than the one that stores Calico's policies.
	if foreign != "" || r.Target.LiveTemplate() == nil && hasGroup(r, "projectcalico.org") {
		return r.Skip("the manifests contain network policies of Cilium, Calico or the administrator, which only a cluster can evaluate")
	}
	return finding
}
