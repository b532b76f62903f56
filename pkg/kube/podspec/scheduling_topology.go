package podspec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	podresource "k8s.io/component-helpers/resource"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// topology is a cluster without the pod that has to be scheduled.
type topology struct {
	nodes []corev1.Node
	pods  []corev1.Pod
}

// refusal returns why the other pods keep a pod from a node, or "".
func (t topology) refusal(pod *corev1.Pod, node *corev1.Node) string {
	return cmp.Or(Shortage(pod, node, t.pods), t.antiAffinityConflict(pod, node), t.affinityConflict(pod, node),
		t.spreadConflict(pod, node))
}

// Shortage describes the resource or the host port that a node lacks for a pod next to the others, or returns "".
func Shortage(pod *corev1.Pod, node *corev1.Node, others []corev1.Pod) string {
	needed, left := requestsOf(pod), corev1.ResourceList{}
	maps.Copy(left, node.Status.Allocatable.DeepCopy())
	for _, other := range others {
		if other.Spec.NodeName != node.Name || kube.PodEnded(&other) || other.DeletionTimestamp != nil {
			continue
		}
		for _, port := range hostPorts(pod) {
			if slices.Contains(hostPorts(&other), port) {
				return fmt.Sprintf("has given host port %d to pod %s/%s", port, other.Namespace, other.Name)
			}
		}
		for name, used := range requestsOf(&other) {
			rest := left[name]
			rest.Sub(used)
			left[name] = rest
		}
	}
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		request, rest := needed[name], left[name]
		_, known := node.Status.Allocatable[name]
		extended := strings.Contains(string(name), "/") // a node lists only those that it has
		if (known || extended) && !request.IsZero() && request.Cmp(rest) > 0 {
			return fmt.Sprintf("has %s of %s left, and the pod requests %s", &rest, name, &request)
		}
	}
	return ""
}

func requestsOf(pod *corev1.Pod) corev1.ResourceList {
	requests := podresource.PodRequests(pod, podresource.PodResourcesOptions{})
	requests[corev1.ResourcePods] = resource.MustParse("1")
	return requests
}

func hostPorts(pod *corev1.Pod) (ports []int32) {
	for _, c := range pod.Spec.Containers {
		for _, port := range c.Ports {
			if port.HostPort != 0 {
				ports = append(ports, port.HostPort)
			}
		}
	}
	return ports
}

// near reports whether a pod runs in the same topology domain of a term as a node.
func (t topology) near(term corev1.PodAffinityTerm, pod *corev1.Pod, node *corev1.Node) bool {
	return sameDomain(term.TopologyKey, nodeNamed(t.nodes, pod.Spec.NodeName), node)
}

// antiAffinityConflict describes the required anti-affinity between pods that a node violates.
func (t topology) antiAffinityConflict(pod *corev1.Pod, node *corev1.Node) string {
	for _, other := range t.pods {
		repels := func(owner, selected *corev1.Pod) bool {
			return slices.ContainsFunc(antiAffinity(owner), func(term corev1.PodAffinityTerm) bool {
				return maySelect(term, owner, selected) && t.near(term, &other, node)
			})
		}
		if repels(pod, &other) || repels(&other, pod) {
			return fmt.Sprintf("violates the required anti-affinity with pod %s/%s", other.Namespace, other.Name)
		}
	}
	return ""
}

// affinityConflict describes the required affinity between pods that a node violates.
func (t topology) affinityConflict(pod *corev1.Pod, node *corev1.Node) string {
	if a := pod.Spec.Affinity; a != nil && a.PodAffinity != nil {
		for _, term := range a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			matching := slices.DeleteFunc(slices.Clone(t.pods), func(p corev1.Pod) bool {
				return p.Spec.NodeName == "" || !maySelect(term, pod, &p)
			})
			first := len(matching) == 0 && maySelect(term, pod, pod) // the scheduler accepts the first pod of a group
			// The pods of other namespaces may be unknown, so such a term keeps the pod in its topology domain.
			elsewhere := term.NamespaceSelector != nil || len(term.Namespaces) > 0
			if !first && !(elsewhere && t.near(term, pod, node)) &&
				!slices.ContainsFunc(matching, func(p corev1.Pod) bool { return t.near(term, &p, node) }) {
				return "has no pod in its " + term.TopologyKey + " that the required podAffinity selects"
			}
		}
	}
	return ""
}

// spreadConflict describes the topology spread constraint that a node violates.
func (t topology) spreadConflict(pod *corev1.Pod, node *corev1.Node) string {
	for _, c := range pod.Spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable != corev1.DoNotSchedule {
			continue
		}
		counts := t.countByDomain(pod, c)
		own, labeled := counts[node.Labels[c.TopologyKey]]
		if !labeled {
			return "lacks the label " + c.TopologyKey + " of a topology spread constraint"
		}
		fewest := slices.Min(slices.Collect(maps.Values(counts)))
		if c.MinDomains != nil && len(counts) < int(*c.MinDomains) {
			fewest = 0
		}
		if own+1-fewest > int(c.MaxSkew) {
			return "would exceed maxSkew of the topology spread constraint on " + c.TopologyKey
		}
	}
	return ""
}

// countByDomain counts the pods that a spread constraint selects, in each domain that it considers.
func (t topology) countByDomain(pod *corev1.Pod, c corev1.TopologySpreadConstraint) map[string]int {
	ignoresAffinity := c.NodeAffinityPolicy != nil && *c.NodeAffinityPolicy == corev1.NodeInclusionPolicyIgnore
	honorsTaints := c.NodeTaintsPolicy != nil && *c.NodeTaintsPolicy == corev1.NodeInclusionPolicyHonor
	counts := map[string]int{}
	for _, n := range t.nodes {
		if !honorsTaints {
			n.Spec.Taints = nil
		}
		domain := n.Labels[c.TopologyKey]
		if domain == "" || !ignoresAffinity && !kube.TakesPods(&n, pod.Spec) {
			continue
		}
		counts[domain] += 0
		for _, other := range t.pods {
			if other.Spec.NodeName == n.Name && maySelect(corev1.PodAffinityTerm{LabelSelector: c.LabelSelector}, pod, &other) {
				counts[domain]++
			}
		}
	}
	return counts
}

func sameDomain(key string, a, b *corev1.Node) bool {
	return a != nil && a.Labels[key] != "" && a.Labels[key] == b.Labels[key]
}

func antiAffinity(pod *corev1.Pod) []corev1.PodAffinityTerm {
	if a := pod.Spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		return a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	return nil
}

// maySelect reports whether a term of owner applies to a pod. It assumes that a namespace selector matches.
func maySelect(term corev1.PodAffinityTerm, owner, pod *corev1.Pod) bool {
	inScope := term.NamespaceSelector != nil || slices.Contains(term.Namespaces, pod.Namespace) ||
		len(term.Namespaces) == 0 && pod.Namespace == owner.Namespace
	if !inScope {
		return false
	}
	selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
	return err != nil || selector.Matches(labels.Set(pod.Labels))
}
