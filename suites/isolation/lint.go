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

// ofPolicies evaluates the NetworkPolicies as they are written. Their result is void if a CNI's own policies apply too.
func ofPolicies(evaluate func(context.Context, *conformance.Case, podSelectors, corev1.PodTemplateSpec) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		template := conformance.Observe(r.Target.Template(ctx))
		around := conformance.Observe(survey(ctx, r.Target))
		finding := evaluate(ctx, r, around, template)
		if finding == nil {
			return nil
		}
		foreign := conformance.Observe(kube.ForeignNetworkPolicy(ctx, r.Target.Client, r.Target.Namespace))
		// Manifests use another API group than the one that stores Calico's policies.
		if foreign != "" || r.Target.LiveTemplate() == nil && hasGroup(r, "projectcalico.org") {
			return r.Skip("the manifests contain network policies of Cilium, Calico or the administrator, which only a cluster can evaluate")
		}
		return finding
	}
}

// The causes of warnInAudit.
var (
	auditedPolicy = conformance.Cause{
		ID: noPolicy.ID, Risk: conformance.RiskSafeguard, KeepsTitle: true, Problem: noPolicy.Problem,
		Fix: "Add NetworkPolicies that allow only the ingress and the egress that Vault needs.",
	}
	auditedBudget = conformance.Cause{
		ID: noBudget.ID, Risk: conformance.RiskOutage, KeepsTitle: true,
		Problem: "Without a PodDisruptionBudget, drains can evict all Vault pods at once",
		Fix:     "Add a PodDisruptionBudget with maxUnavailable 1 for the Vault pods.",
	}
	auditedAntiAffinity = conformance.Cause{
		ID: noAntiAffinity.ID, Risk: conformance.RiskOutage, KeepsTitle: true,
		Problem: "No anti-affinity keeps the Vault pods on different nodes",
		Fix:     "Add required pod anti-affinity on kubernetes.io/hostname.",
	}
)

// warnInAudit reports what lint finds for the checks that an audit cannot run, because they create or restart pods. A
// failed request is only a warning too, because the audit roles of earlier releases cannot list PodDisruptionBudgets.
func warnInAudit(ctx context.Context, r *conformance.Case, pod corev1.Pod, template corev1.PodTemplateSpec) {
	t := r.Target
	if policies, err := t.Client.NetworkingV1().NetworkPolicies(t.Namespace).List(ctx, metav1.ListOptions{}); err != nil {
		r.NotTested("cannot check for a NetworkPolicy (ISO-05): %v", err)
	} else if own, err := (podSelectors{policies: policies.Items}).over(pod.Labels); err == nil && len(own) == 0 {
		r.WarnOf(auditedPolicy, "no NetworkPolicy selects the Vault pods (ISO-05), so every pod can reach them unless the CNI has its own policies")
	}
	warnOfBlockedTraffic(ctx, r, template)
	if t.Replicas < 2 {
		return
	}
	if budgets, err := t.Client.PolicyV1().PodDisruptionBudgets(t.Namespace).List(ctx, metav1.ListOptions{}); err != nil {
		r.NotTested("cannot check for a PodDisruptionBudget (ISO-09): %v", err)
	} else if len(budgetsOf(pod, budgets.Items)) == 0 {
		r.WarnOf(auditedBudget, "no PodDisruptionBudget selects the Vault pods (ISO-09), so drains can evict all of them at once")
	}
	if err := requiresAntiAffinity(placementOf(t, template)); err != nil {
		r.WarnOf(auditedAntiAffinity, "%v (ISO-02)", err)
	}
}
