package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/readiness"
)

// healthyTimeout is how long Vault may take to become healthy, before and after a standby is restarted.
const healthyTimeout = 90 * time.Second

var iso09 = conformance.Check{
	ID: "ISO-09", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Assertion: "one PodDisruptionBudget covers the Vault pods, allows at least one eviction, preserves a majority and has unhealthyPodEvictionPolicy AlwaysAllow; a sealed pod counts as unhealthy and can be evicted",
	Source:    "vault-helm PR#1210, vault.pdb.maxUnavailable; Kubernetes documentation, unhealthy pod eviction policy",
	Observe: "reads the PodDisruptionBudget and what the readiness probes report for a sealed pod; runs dry-run evictions of a healthy standby, of a restarted standby that is kept sealed (which must be allowed), " +
		"and of a second pod at the same time (which must be denied if the PodDisruptionBudget allows only one disruption)",
	Timeout:      2*healthyTimeout + conformance.DefaultTimeout,
	Restarts:     "deletes a standby pod and briefly keeps it sealed",
	DisruptsWith: conformance.NeedBootstrap,
	Duration:     19 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Node maintenance can cost the cluster its quorum",
		Impact:  "Two concurrent drains cause an outage, or a sealed pod blocks every drain.",
		Fix:     "Cover the pods with one PodDisruptionBudget that preserves a majority and allows unhealthy pods to be evicted.",
		Example: `kind: PodDisruptionBudget
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
`,
	},
}

var _ = conformance.It(iso09, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	budgets, err := r.Target.Client.PolicyV1().PodDisruptionBudgets(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.ObservationError(fmt.Errorf("listing the PodDisruptionBudgets of namespace %s: %w", r.Target.Namespace, err))
	}
	budget, err := budgetOver(pods, budgets.Items)
	if err != nil {
		return err
	}
	traits, err := r.Target.Traits(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	var unclear error
	sealed := countsSealed(template.Spec, r.Target)
	if errors.Is(sealed, readiness.ErrUnclear) { // restarting a pod, if possible, will determine it
		unclear, sealed = sealed, nil
	}
	if err := errors.Join(checkDisruptionLimit(budget, r.Target.Replicas, spare(traits, r.Target.Replicas)), evictsUnhealthy(budget), sealed); err != nil {
		return err
	}
	if r.Target.SidecarContainer == "" {
		if unclear != nil {
			return r.ObservationError(unclear)
		}
		r.Note("these pods have no unseal sidecar, so none is restarted to test the eviction of a sealed pod: only the PodDisruptionBudget's spec is checked")
		return nil
	}
	if err := mayEvict(ctx, r); err != nil {
		return err
	}
	most := disruptions(budget, r.Target.Replicas)
	seen, err := tryEvictions(ctx, r, budget.Name, most)
	if err != nil {
		return r.ObservationError(err)
	}
	return evictable(seen, most)
})

// budgetOver returns the PodDisruptionBudget of the Vault pods. Exactly one must select each pod.
func budgetOver(pods []corev1.Pod, budgets []policyv1.PodDisruptionBudget) (policyv1.PodDisruptionBudget, error) {
	if len(pods) == 0 {
		return policyv1.PodDisruptionBudget{}, errors.New("there is no Vault pod")
	}
	var only *policyv1.PodDisruptionBudget
	for _, p := range pods {
		var over []string
		for i := range budgets {
			selector, err := metav1.LabelSelectorAsSelector(budgets[i].Spec.Selector)
			if err == nil && selector.Matches(labels.Set(p.Labels)) {
				over, only = append(over, budgets[i].Name), &budgets[i]
			}
		}
		switch len(over) {
		case 1:
		case 0:
			return policyv1.PodDisruptionBudget{}, fmt.Errorf("no PodDisruptionBudget selects Vault pod %s (the namespace has %d), want one with maxUnavailable 1: a drain can evict all pods at once", p.Name, len(budgets))
		default:
			return policyv1.PodDisruptionBudget{}, fmt.Errorf("Vault pod %s is selected by %d PodDisruptionBudgets (%s), want one: with more, the API server denies every eviction", p.Name, len(over), strings.Join(over, ", "))
		}
	}
	return *only, nil
}

// spare returns how many pods Vault can lose and remain available. Raft needs a majority of the voters, and any other
// storage needs one pod.
func spare(t target.Traits, replicas int) int {
	if !t.Raft() {
		return replicas - 1
	}
	return (min(cmp.Or(t.Voters, replicas), replicas) - 1) / 2
}

// disruptions returns how many pods a budget allows to be evicted at once.
func disruptions(b policyv1.PodDisruptionBudget, replicas int) int {
	scaled := func(v *intstr.IntOrString) int {
		n, err := intstr.GetScaledValueFromIntOrPercent(v, replicas, true) // Kubernetes rounds up
		if err != nil {
			return 0 // the API server rejects such a value
		}
		return n
	}
	switch {
	case b.Spec.MaxUnavailable != nil:
		return min(scaled(b.Spec.MaxUnavailable), replicas)
	case b.Spec.MinAvailable != nil:
		return max(replicas-scaled(b.Spec.MinAvailable), 0)
	}
	return replicas
}

// checkDisruptionLimit verifies that a budget allows at least one eviction, and at most spare.
func checkDisruptionLimit(b policyv1.PodDisruptionBudget, replicas, spare int) error {
	observed := "neither maxUnavailable nor minAvailable is set"
	switch {
	case b.Spec.MaxUnavailable != nil:
		observed = "maxUnavailable is " + b.Spec.MaxUnavailable.String()
	case b.Spec.MinAvailable != nil:
		observed = "minAvailable is " + b.Spec.MinAvailable.String()
	}
	observed = fmt.Sprintf("PodDisruptionBudget %s (created %s): %s", b.Name, b.CreationTimestamp.UTC().Format(time.RFC3339), observed)
	switch most := disruptions(b, replicas); {
	case spare < 1:
		return fmt.Errorf("%s, but a cluster of %d Vault pods is unavailable while one of them is down: want at least three pods, and maxUnavailable 1", observed, replicas)
	case most < 1:
		return fmt.Errorf("%s, so no pod can be evicted and no node can be drained, want maxUnavailable 1", observed)
	case most > spare:
		return fmt.Errorf("%s, so a drain can evict %d of %d pods at once, want maxUnavailable %d at most: Vault is unavailable if more pods are down", observed, most, replicas, spare)
	}
	return nil
}

// evictsUnhealthy verifies that a budget always allows unhealthy pods to be evicted.
func evictsUnhealthy(b policyv1.PodDisruptionBudget) error {
	policy := "not set (IfHealthyBudget)"
	if b.Spec.UnhealthyPodEvictionPolicy != nil {
		policy = string(*b.Spec.UnhealthyPodEvictionPolicy)
	}
	if policy == string(policyv1.AlwaysAllow) {
		return nil
	}
	return fmt.Errorf("PodDisruptionBudget %s: unhealthyPodEvictionPolicy is %s, want %s: a sealed pod could not be evicted, which blocks draining its node "+
		"(HashiCorp's chart has no value for this: set server.ha.disruptionBudget.enabled=false and create your own PodDisruptionBudget)", b.Name, policy, policyv1.AlwaysAllow)
}

// countsSealed returns an error if a sealed pod would be Ready, or readiness.ErrUnclear if that cannot be determined.
func countsSealed(spec corev1.PodSpec, t *target.Target) error {
	why, err := readiness.OfSealed(spec, t.Container, t.SidecarContainer)
	if why == "" {
		return err
	}
	return fmt.Errorf("a sealed pod counts as ready because %s: the PodDisruptionBudget considers it healthy, so a drain can evict another pod", why)
}

// mayEvict skips the check if the user is not allowed to restart and evict pods.
func mayEvict(ctx context.Context, r *conformance.Case) error {
	ns := r.Target.Namespace
	return r.Requires(ctx, "the eviction of a sealed pod",
		target.Permission{Verb: "delete", Resource: "pods", Namespace: ns}, target.Permission{Verb: "patch", Resource: "pods", Namespace: ns},
		target.Permission{Verb: "create", Resource: "pods", Subresource: "eviction", Namespace: ns})
}

// The situations in which an eviction is tested.
const (
	undisturbed = "while all Vault pods are healthy"
	sealed      = "while it is sealed"
	beside      = "while another pod is sealed"
)

// eviction is the result of a dry-run eviction.
type eviction struct {
	pod, when string
	refusal   string // empty if it was admitted
}

// evictable verifies the eviction results for a budget that allows most concurrent disruptions.
func evictable(all []eviction, most int) error {
	var wrong []string
	tried := map[string]bool{}
	for _, e := range all {
		tried[e.when] = true
		switch {
		case e.refusal != "" && e.when != beside:
			wrong = append(wrong, fmt.Sprintf("eviction of pod %s %s is denied (%s), want it allowed: its node could not be drained", e.pod, e.when, e.refusal))
		case e.refusal == "" && e.when == beside && most == 1:
			wrong = append(wrong, fmt.Sprintf("eviction of healthy pod %s %s is allowed, want it denied: two pods would be down at once", e.pod, e.when))
		}
	}
	for _, when := range []string{undisturbed, sealed, beside} {
		if !tried[when] {
			wrong = append(wrong, "no eviction was tested "+when)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return errors.New(strings.Join(wrong, "; "))
}
