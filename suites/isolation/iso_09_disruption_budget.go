package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// healthyTimeout is how long Vault may take to become healthy, before and after a standby is restarted.
const healthyTimeout = 90 * time.Second

var iso09 = conformance.Check{
	ID: "ISO-09", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Title:     "a PodDisruptionBudget preserves a majority",
	Profiles:  conformance.ProfileSmoke,
	Assertion: "one PodDisruptionBudget covers the Vault pods, allows at least one eviction, preserves a majority and has unhealthyPodEvictionPolicy AlwaysAllow; a sealed pod counts as unhealthy and can be evicted",
	Source:    "vault-helm PR#1210, vault.pdb.maxUnavailable; Kubernetes documentation, unhealthy pod eviction policy",
	Observe: "reads the PodDisruptionBudget and what the readiness probes report for a sealed pod; runs dry-run evictions of a healthy standby, of a restarted standby that is kept sealed (which must be allowed), " +
		"and of a second pod at the same time (which must be denied if the PodDisruptionBudget allows only one disruption)",
	Timeout:      2*healthyTimeout + conformance.DefaultTimeout,
	Untimed:      conformance.HeldPod,
	Restarts:     "deletes a standby pod and briefly keeps it sealed",
	DisruptsWith: conformance.NeedBootstrap,
	Duration:     19 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Node maintenance can cost the cluster its quorum",
		Impact:  "Two concurrent drains cause an outage, or a sealed pod blocks every drain.",
		Fix: "A second PodDisruptionBudget for the same pods blocks every eviction, so change or replace an existing " +
			"one. It must preserve a majority, and allow unhealthy pods to be evicted.",
		Example: `kind: PodDisruptionBudget
spec:
  selector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
`,
	},
	Injections: conformance.Injections{Fixed: 1},
}

var (
	noBudget          = conformance.Cause{ID: "pdb-missing", Legacy: true, Problem: "No PodDisruptionBudget protects the quorum"}
	severalBudgets    = conformance.Cause{ID: "pdb-overlaps", Legacy: true, Problem: "Several PodDisruptionBudgets block every drain"}
	noSparePod        = conformance.Cause{ID: "two-pod-quorum", Legacy: true} // as in OPS-10
	noEviction        = conformance.Cause{ID: "pdb-allows-no-eviction", Legacy: true, Problem: "The PodDisruptionBudget blocks every drain"}
	tooManyEvictions  = conformance.Cause{ID: "pdb-allows-too-many-evictions", Legacy: true}
	unhealthyPodStays = conformance.Cause{ID: "pdb-keeps-unhealthy-pods", Legacy: true, Risk: conformance.RiskSafeguard, Problem: "A sealed pod can block the drain of its node", Fix: "Set unhealthyPodEvictionPolicy to AlwaysAllow in the PodDisruptionBudget."}
)

var _ = conformance.Assert(iso09, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the PodDisruptionBudget and the readiness probes")
	pods := conformance.Observe(r.Target.Pods(ctx))
	budgets, err := r.Target.Client.PolicyV1().PodDisruptionBudgets(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.Inconclusive("listing the PodDisruptionBudgets of namespace %s: %w", r.Target.Namespace, err)
	}
	if r.Traits.OnlyActiveReady && len(pods) > 0 && len(budgetsOf(pods[0], budgets.Items)) < 2 {
		return withUnreadyStandbys(budgetsOf(pods[0], budgets.Items), r.Target.Replicas)
	}
	g.Expect(pods).To(haveOneBudgetEach(budgets.Items))
	budget := budgetsOf(pods[len(pods)-1], budgets.Items)[0]
	traits := conformance.Observe(r.Target.Traits(ctx))
	traits.Voters = conformance.Observe(standby.SettledVoters(ctx, r, traits.Voters))
	tolerated := spare(traits, r.Target.Replicas)
	var unclear error
	readyWhileSealed := countsSealed(conformance.Observe(r.Target.Template(ctx)).Spec, r.Target)
	if errors.Is(readyWhileSealed, podspec.ErrUnclearProbe) { // restarting a pod, if possible, will determine it
		unclear, readyWhileSealed = readyWhileSealed, nil
	}
	if err := errors.Join(
		r.Intercept(ctx, func(g Gomega) { g.Expect(budget).To(limitDisruptions(r.Target.Replicas, tolerated)) }),
		r.Intercept(ctx, func(g Gomega) { g.Expect(budget).To(allowUnhealthyEvictions()) }),
		readyWhileSealed,
	); err != nil {
		return r.Proven(err)
	}
	if 2*readiness.Disruptions(budget, r.Target.Replicas) >= r.Target.Replicas { // only Raft needs a majority
		r.PassesAs("a PodDisruptionBudget keeps a pod available")
	}
	if r.Target.SidecarContainer == "" {
		conformance.Prepare(unclear)
		r.Note("these pods have no unseal sidecar, so none is restarted to test the eviction of a sealed pod: only the PodDisruptionBudget's spec is checked")
		return nil
	}

	r.By("evicting a healthy standby with a dry run")
	conformance.Prepare(mayEvict(ctx, r))
	standbys := conformance.Observe(healthyStandbys(ctx, r.Target, "Vault must be healthy before a pod is restarted"))
	g.Expect(len(standbys)).To(BeNumerically(">=", 2),
		r.Inconclusive("found %d standbys, but the check requires two: one to seal and one that stays healthy", len(standbys)))
	r.Rand.Shuffle(len(standbys), func(i, j int) { standbys[i], standbys[j] = standbys[j], standbys[i] })
	victim, other, e := &standbys[0].Pod, &standbys[1].Pod, newEvictor(r)
	healthy := conformance.Observe(e.dryRunInTime(ctx, victim, undisturbed))

	r.By("restarting that standby and keeping it sealed")
	// No load measures this fault, so it is not reported as a trial. The disruption lasts until Vault is healthy.
	defer trial.Disturb(r, "standby "+victim.Name+" is restarted and temporarily kept sealed")()
	restart := &sealedRestart{evictor: e, pod: victim}
	injection := conformance.Observe(trial.Inject(ctx, r, 1, restart))
	conformance.Prepare(injection.Witness(ctx))
	limit := readiness.Disruptions(budget, r.Target.Replicas)
	conformance.Prepare(e.awaitCounted(ctx, budget.Name, limit))

	r.By("evicting the sealed pod and a second standby with a dry run")
	unhealthy := conformance.Observe(e.dryRun(ctx, restart.replacement, sealed))
	second := conformance.Observe(e.dryRunWhileReady(ctx, other, otherSealed))
	conformance.Prepare(e.stillSealed(ctx, restart.replacement)) // otherwise the results are invalid
	// The next check needs a healthy Vault, so a failure does not end this one yet.
	result := r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect([]eviction{healthy, unhealthy, second}).To(respectBudget(limit)) }))

	r.By("letting the pod unseal")
	conformance.Prepare(injection.Undo(ctx))
	conformance.Observe(healthyStandbys(ctx, r.Target, "Vault did not become healthy after the hold on pod "+victim.Name+" was removed"))
	return result
})

var _ = conformance.Lint(iso09, conformance.Static{
	Decisive: true, Remaining: "the eviction of a sealed pod",
	Settings: []string{"unhealthyPodEvictionPolicy", "maxUnavailable", "minAvailable", "readinessProbe", "spec"},
})

// budgetsOf returns the PodDisruptionBudgets that select a pod.
func budgetsOf(pod corev1.Pod, budgets []policyv1.PodDisruptionBudget) []policyv1.PodDisruptionBudget {
	return slices.DeleteFunc(slices.Clone(budgets), func(b policyv1.PodDisruptionBudget) bool {
		return !kube.SelectorMatches(b.Spec.Selector, pod.Labels)
	})
}

// haveOneBudgetEach succeeds if there are pods, and exactly one PodDisruptionBudget selects each.
func haveOneBudgetEach(budgets []policyv1.PodDisruptionBudget) OmegaMatcher {
	return conformance.Matcher(func(pods []corev1.Pod) error {
		if len(pods) == 0 {
			return errors.New("there is no Vault pod")
		}
		for _, p := range pods {
			var over []string
			for _, b := range budgetsOf(p, budgets) {
				over = append(over, b.Name)
			}
			switch len(over) {
			case 1:
			case 0:
				return noBudget.Errorf("", "no PodDisruptionBudget selects Vault pod %s (the namespace has %d), want one with maxUnavailable 1: a drain can evict all pods at once", p.Name, len(budgets))
			default:
				return severalBudgets.WithEach(over...).Errorf("", "Vault pod %s is selected by %d PodDisruptionBudgets (%s), want one: with more, the API server denies every eviction", p.Name, len(over), strings.Join(over, ", "))
			}
		}
		return nil
	})
}

// spare returns how many pods Vault can lose and remain available. Raft needs a majority of the voters, and any other
// storage needs one pod.
func spare(t target.Traits, replicas int) int {
	if !t.Raft() {
		return replicas - 1
	}
	return (min(cmp.Or(t.Voters, replicas), replicas) - 1) / 2
}

// limitDisruptions succeeds if a budget allows at least one eviction, and at most spare.
func limitDisruptions(replicas, spare int) OmegaMatcher {
	return conformance.Matcher(func(b policyv1.PodDisruptionBudget) error {
		observed := "neither maxUnavailable nor minAvailable is set"
		switch {
		case b.Spec.MaxUnavailable != nil:
			observed = "maxUnavailable is " + b.Spec.MaxUnavailable.String()
		case b.Spec.MinAvailable != nil:
			observed = "minAvailable is " + b.Spec.MinAvailable.String()
		}
		observed = fmt.Sprintf("PodDisruptionBudget %s (created %s): %s", b.Name, b.CreationTimestamp.UTC().Format(time.RFC3339), observed)
		object := "PodDisruptionBudget " + b.Name
		switch most := readiness.Disruptions(b, replicas); {
		case spare < 1 && replicas >= 3:
			return noSparePod.Errorf("", "%s, but only one or two of the %d Vault pods are Raft voters, "+
				"so Vault is unavailable while a voter is down: want at least three voters", observed, replicas)
		case spare < 1:
			return noSparePod.Errorf("", "%s, but a cluster of %d Vault pods is unavailable while one of them is down: want at least three pods, and maxUnavailable 1", observed, replicas)
		case most < 1:
			return noEviction.Errorf(object, "%s, so no pod can be evicted and no node can be drained, want maxUnavailable 1", observed)
		case most > spare:
			return tooManyEvictions.With(fmt.Sprintf("%d/%d", most, replicas)).Errorf(object, "%s, so a drain can evict %d of %d pods at once, want maxUnavailable %d at most: Vault is unavailable if more pods are down", observed, most, replicas, spare)
		}
		return nil
	})
}

// allowUnhealthyEvictions succeeds if a budget always allows unhealthy pods to be evicted.
func allowUnhealthyEvictions() OmegaMatcher {
	return conformance.Matcher(func(b policyv1.PodDisruptionBudget) error {
		policy := "not set (IfHealthyBudget)"
		if b.Spec.UnhealthyPodEvictionPolicy != nil {
			policy = string(*b.Spec.UnhealthyPodEvictionPolicy)
		}
		if policy == string(policyv1.AlwaysAllow) {
			return nil
		}
		return unhealthyPodStays.Errorf("PodDisruptionBudget "+b.Name, "PodDisruptionBudget %s: unhealthyPodEvictionPolicy is %s, want %s: a sealed pod could not be evicted, which blocks draining its node "+
			"(HashiCorp's chart has no value for this: set server.ha.disruptionBudget.enabled=false and create your own PodDisruptionBudget)", b.Name, policy, policyv1.AlwaysAllow)
	})
}

// countsSealed returns an error if a sealed pod would be Ready, or podspec.ErrUnclearProbe if that cannot be determined.
func countsSealed(spec corev1.PodSpec, t *target.Target) error {
	why, err := podspec.ReadyWhileSealed(spec, t.Container, t.SidecarContainer)
	if why == "" {
		return err
	}
	return readiness.SealedIsReady.Errorf("", "a sealed pod counts as ready because %s: the PodDisruptionBudget considers it healthy, so a drain can evict another pod", why)
}

// mayEvict returns an error if the user is not allowed to restart and evict pods.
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
	otherSealed = "while another pod is sealed"
)

// eviction is the result of a dry-run eviction.
type eviction struct {
	pod, when string
	refusal   string // empty if it was admitted
}

// respectBudget evaluates the eviction results for a budget that allows most concurrent disruptions.
func respectBudget(most int) OmegaMatcher {
	return conformance.Matcher(func(all []eviction) error {
		var wrong []string
		tried := map[string]bool{}
		for _, e := range all {
			tried[e.when] = true
			switch {
			case e.refusal != "" && e.when != otherSealed:
				wrong = append(wrong, fmt.Sprintf("eviction of pod %s %s is denied (%s), want it allowed: its node could not be drained", e.pod, e.when, e.refusal))
			case e.refusal == "" && e.when == otherSealed && most == 1:
				wrong = append(wrong, fmt.Sprintf("eviction of healthy pod %s %s is allowed, want it denied: two pods would be down at once", e.pod, e.when))
			}
		}
		for _, when := range []string{undisturbed, sealed, otherSealed} {
			if !tried[when] {
				wrong = append(wrong, "no eviction was tested "+when)
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return errors.New(strings.Join(wrong, "; "))
	})
}

// withUnreadyStandbys returns the finding for a Vault whose standbys fail the readiness probe, and that has at most one
// PodDisruptionBudget. No budget suits it: one either blocks a drain forever or permits every eviction.
func withUnreadyStandbys(budgets []policyv1.PodDisruptionBudget, replicas int) error {
	if len(budgets) == 0 {
		missing := noBudget
		missing.Fix = readiness.StandbysAreNotReady.Fix
		return missing.Errorf("", "no PodDisruptionBudget selects the Vault pods, so a drain can evict all of them at once; "+
			"one would block drains instead, because only the active pod is Ready")
	}
	b := budgets[0]
	required := replicas - readiness.Disruptions(b, replicas)
	policy := b.Spec.UnhealthyPodEvictionPolicy
	effect := "the active pod can never be evicted, so the drain of its node hangs, and all standbys can be evicted at once"
	switch {
	case required == 0:
		effect = "a drain can evict all pods at once"
	case required > 1 && (policy == nil || *policy != policyv1.AlwaysAllow):
		effect = "no pod can be evicted, and every drain hangs"
	}
	return readiness.StandbysAreNotReady.Errorf("PodDisruptionBudget "+b.Name,
		"PodDisruptionBudget %s requires %d of %d pods to be Ready, and only the active pod passes the readiness probe: %s",
		b.Name, required, replicas, effect)
}
