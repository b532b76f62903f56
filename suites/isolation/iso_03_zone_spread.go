package isolation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var iso03 = conformance.Check{
	ID: "ISO-03", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby,
	Title:     "the pods are spread across zones",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the pods are spread across zones with a skew of at most 1 (DoNotSchedule, or required anti-affinity), and each volume is usable in its pod's zone, so that the pod can restart there",
	Source:    "vault-helm values.yaml, server.topologySpreadConstraints: empty by default; kubernetes/kubernetes#128832",
	Observe:   "reads the pod template's topology spread constraints, the zones of the nodes, and the node affinity of the volumes bound to the pods' PVCs",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Nothing keeps the pods spread across zones",
		Impact:  "Losing one zone can cost the cluster its quorum.",
		Fix: "A restarted pod stays Pending if the nodes have no zone label, or if its volume is in a zone that " +
			"already has too many pods. Replace such volumes first, one at a time, with volumes that are provisioned " +
			"where their pod is scheduled. Then add a topology spread constraint.",
		Example: `topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    labelSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
`,
	},
}

var _ = conformance.Assert(iso03, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the zones of the Vault pods")
	pods := conformance.Observe(r.Target.Pods(ctx))
	nodes := conformance.Observe(r.Target.Nodes(ctx))
	template := conformance.Observe(admittedTemplate(ctx, r.Target, pods))
	eligible := zonesFor(nodes, template.Spec)
	r.Measure("zones_total", float64(len(eligible)))
	if len(eligible) < 2 {
		return r.Undecidable("the nodes available to Vault are in %d zones (label %s: %s), so the pods cannot be spread", len(eligible), target.ZoneLabel, strings.Join(eligible, ", "))
	}
	g.Expect(placementOf(r.Target, template)).To(conformance.Matcher(requireZoneSpread))
	g.Expect(pods).To(beSpreadEvenly(nodes, eligible))

	r.By("reading the zones of their volumes")
	conformance.Prepare(r.Requires(ctx, "the zones of the volumes",
		target.Permission{Verb: "get", Resource: "persistentvolumeclaims", Namespace: r.Target.Namespace},
		target.Permission{Verb: "get", Resource: "persistentvolumes"}))
	volumes := conformance.Observe(volumesOf(ctx, r.Target, pods))
	moved := 0
	for _, v := range volumes {
		if v.pod.CreationTimestamp.Sub(v.volume.CreationTimestamp.Time) > time.Minute {
			moved++
		}
	}
	r.Measure("pods_rescheduled_total", float64(moved))
	g.Expect(volumes).To(beUsableInZoneOfPod(nodes))
	return nil
})

var _ = conformance.Lint(iso03, conformance.Static{
	Body: ofPlacement(requireZoneSpread), Superseded: true, Remaining: "the zones of the nodes and the volumes",
	Settings: []string{"topologySpreadConstraints", "nodeSelector", "nodeAffinity"},
})

// zonesFor returns the sorted zones of the nodes that the pod template can use. Like the scheduler, it ignores cordoned
// nodes.
func zonesFor(nodes []corev1.Node, spec corev1.PodSpec) []string {
	zones := map[string]bool{}
	for _, n := range nodes {
		if zone := n.Labels[target.ZoneLabel]; zone != "" && !n.Spec.Unschedulable && selectsNode(spec, n) {
			zones[zone] = true
		}
	}
	return slices.Sorted(maps.Keys(zones))
}

var (
	noZoneSpread = conformance.Cause{ID: "no-zone-spread", Legacy: true}
	oneZone      = conformance.Cause{
		ID: "pods-in-one-zone", Problem: "The pods are restricted to one zone",
		Fix: "Remove the zone from the nodeSelector or the node affinity.",
	}
	unevenSpread = conformance.Cause{
		ID: "pods-spread-unevenly", Formerly: runreport.OtherCause, Legacy: true,
		Problem: "The pods are not spread evenly across zones",
		Fix:     "Move a pod out of the fullest zone. If its volume is bound to that zone, replace the volume first.",
	}
	volumeOutsideZone = conformance.Cause{
		ID: "volume-outside-zone", Formerly: runreport.OtherCause, Legacy: true,
		Problem: "A pod has no persistent volume in its zone",
		Fix:     "Use volumes that are provisioned where their pod is scheduled (WaitForFirstConsumer).",
	}
)

// requireZoneSpread verifies that the template has a hard topology spread constraint or anti-affinity across zones.
func requireZoneSpread(template placement) error {
	if keys, _ := template.antiAffinityKeys(); slices.ContainsFunc(keys, zoneKey.MatchString) {
		return nil // ISO-02 reports too few zones
	}
	if zones := requiredLabels(template.Spec)[target.ZoneLabel]; len(zones) == 1 {
		return oneZone.Errorf("", "the nodeSelector or nodeAffinity allows only the zone %s, so all Vault pods run there", zones[0])
	}
	var seen []string
	for _, c := range template.Spec.TopologySpreadConstraints {
		what := fmt.Sprintf("%s maxSkew=%d %s", c.TopologyKey, c.MaxSkew, c.WhenUnsatisfiable)
		_, err := metav1.LabelSelectorAsSelector(c.LabelSelector)
		switch {
		case err != nil:
			what += " with an invalid selector"
		case !template.selectsReplicas(c.LabelSelector, c.MatchLabelKeys):
			what += " for pods other than Vault's"
		case zoneKey.MatchString(c.TopologyKey) && c.MaxSkew <= 1 && c.WhenUnsatisfiable == corev1.DoNotSchedule:
			return nil
		}
		seen = append(seen, what)
	}
	if len(seen) == 0 {
		seen = []string{"none"}
	}
	return noZoneSpread.Errorf("", "the pod template's topologySpreadConstraints are %s; want one on %s with maxSkew 1 and DoNotSchedule for the Vault pods (server.topologySpreadConstraints in HashiCorp's chart)", strings.Join(seen, ", "), target.ZoneLabel)
}

// beSpreadEvenly succeeds if the pods are currently spread across the eligible zones with a skew of at most 1.
func beSpreadEvenly(nodes []corev1.Node, eligible []string) OmegaMatcher {
	return conformance.Matcher(func(pods []corev1.Pod) error {
		if len(pods) == 0 {
			return errors.New("there is no Vault pod")
		}
		in := map[string][]string{}
		for _, z := range eligible {
			in[z] = nil
		}
		for _, p := range pods {
			zone := zoneOf(p.Spec.NodeName, nodes)
			if zone == "" {
				return fmt.Errorf("Vault pod %s is on node %q, which has no zone (label %s)", p.Name, p.Spec.NodeName, target.ZoneLabel)
			}
			in[zone] = append(in[zone], p.Name)
		}
		most, least := 0, len(pods)
		var words []string
		for _, z := range slices.Sorted(maps.Keys(in)) {
			most, least = max(most, len(in[z])), min(least, len(in[z]))
			words = append(words, fmt.Sprintf("%s has %d (%s)", z, len(in[z]), strings.Join(in[z], ", ")))
		}
		if most-least > 1 {
			return unevenSpread.Errorf("", "the Vault pods are spread unevenly: zone %s; want at most 1 more in one zone than in another", strings.Join(words, ", "))
		}
		return nil
	})
}

func zoneOf(node string, nodes []corev1.Node) string {
	for _, n := range nodes {
		if n.Name == node {
			return n.Labels[target.ZoneLabel]
		}
	}
	return ""
}
