package isolation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var iso01 = conformance.Check{
	ID: "ISO-01", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault runs on dedicated nodes",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "all Vault pods run on a dedicated node pool (labeled, with a NoSchedule taint) or on per-pod nodes, shared only with DaemonSets and other Vault servers",
	Source:    "HashiCorp production hardening, single tenancy; Vault on Kubernetes, production checklist",
	Observe:   "reads the nodes and their taints, the pods of all namespaces on each node, and the node selector of the Vault pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault shares its nodes with other workloads",
		Impact:  "A workload that escapes its container can reach Vault's memory, and a noisy neighbor can starve Vault of resources.",
		Fix: "A restarted pod stays Pending if the pool has no node where its volume can be attached. Reserve a node " +
			"pool with a label and a taint in each zone that has a Vault volume, and then schedule the Vault pods on " +
			"it.",
		Example: `nodeSelector: {dedicated: vault}
tolerations:
  - {key: dedicated, operator: Equal, value: vault, effect: NoSchedule}
`,
	},
}

var _ = conformance.Assert(iso01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("finding the node pool of the Vault pods")
	vault, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	nodes := conformance.Observe(r.Target.Nodes(ctx))
	template := conformance.Observe(admittedTemplate(ctx, r.Target, vault))
	if own := ownNodes(vault, nodes); own != "" {
		r.Note("%s runs each pod on its own node, so there is no node pool to check", own)
		return nil
	}
	g.Expect(template.Spec).To(requireTaintedPool(nodes))
	pool := poolNodes(nodes, template.Spec)
	r.Measure("pool_nodes_total", float64(len(pool)))
	g.Expect(vault).To(runOnPool(pool))

	r.By("listing all pods on the pool's nodes")
	var all []corev1.Pod
	for _, node := range slices.Sorted(maps.Keys(pool)) {
		onNode := metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}
		r.Cover(conformance.Observe(walk.List(ctx, "pods on node "+node, r.Target.Client.CoreV1().Pods("").List, onNode, func(pod *corev1.Pod) error {
			all = append(all, *pod)
			return nil
		})))
	}
	g.Expect(all).To(haveNoOtherWorkloads(vault, pool))
	if slices.ContainsFunc(all, func(p corev1.Pod) bool { return isOtherServer(p, vault) }) {
		r.PassesAs("Vault shares its nodes only with other Vault servers")
	}
	return nil
})

var _ = conformance.Lint(iso01, conformance.Static{
	Body: staticPool, Superseded: true, Remaining: "the taints of the nodes, and the other pods on them",
	Settings: []string{"nodeSelector", "nodeAffinity"},
})

// staticPool evaluates a pod, which has what admission adds to the template.
func staticPool(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	pod := pods[0]
	if pod.Labels["eks.amazonaws.com/fargate-profile"] != "" {
		return nil // each pod gets its own node
	}
	err = selectsPool(pod.Spec)
	if class := pod.Spec.RuntimeClassName; err != nil && class != nil && !hasGroup(r, "node.k8s.io") {
		return r.Skip("RuntimeClass %s may select the nodes: add it to the manifests", *class)
	}
	return err
}

func selectsPool(spec corev1.PodSpec) error {
	wantedLabels := requiredLabels(spec)
	if len(wantedLabels) == 0 {
		return errNoPool
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(wantedLabels)), func(key string) bool { return !genericKey.MatchString(key) && !zoneKey.MatchString(key) }) {
		return noPool.Errorf("", "the Vault pods require only %s (nodeSelector or required node affinity), which does not identify a dedicated node pool", describeLabels(wantedLabels))
	}
	if !slices.ContainsFunc(spec.Tolerations, func(t corev1.Toleration) bool { return !strings.HasPrefix(t.Key, "node.kubernetes.io/") }) {
		return poolNotTainted.Errorf("", "the Vault pods require nodes with %s but tolerate no taint, so they cannot run on nodes that keep other pods off; "+
			"want a toleration for the NoSchedule taint of a dedicated node pool (server.tolerations in HashiCorp's chart)", describeLabels(wantedLabels))
	}
	return nil
}

var (
	noPool         = conformance.Cause{ID: "no-node-pool", Legacy: true}
	poolNotTainted = conformance.Cause{ID: "node-pool-not-tainted", Legacy: true}
)

var errNoPool = noPool.Errorf("", "the Vault pods require no node label (nodeSelector or required node affinity), want them pinned to a dedicated node pool "+
	"(server.nodeSelector and server.tolerations in HashiCorp's chart; GKE Autopilot creates such nodes automatically)")

// poolNodes returns the nodes that a pod selects by label.
func poolNodes(nodes []corev1.Node, spec corev1.PodSpec) map[string]bool {
	pool := map[string]bool{}
	for _, n := range nodes {
		if selectsNode(spec, n) {
			pool[n.Name] = true
		}
	}
	return pool
}

// requireTaintedPool succeeds if a pod selects nodes by label, and each of them has a NoSchedule taint.
func requireTaintedPool(nodes []corev1.Node) OmegaMatcher {
	return conformance.Matcher(func(spec corev1.PodSpec) error {
		wantedLabels, pool := requiredLabels(spec), poolNodes(nodes, spec)
		switch i := slices.IndexFunc(nodes, func(n corev1.Node) bool { return pool[n.Name] && !tainted(n) }); {
		case len(wantedLabels) == 0:
			return errNoPool
		case len(pool) == 0:
			return fmt.Errorf("no node has the labels that the Vault pods require: %s", describeLabels(wantedLabels))
		case i >= 0:
			return poolNotTainted.Errorf("", "node %s in the pool has no NoSchedule taint (it has %s), want one that keeps other pods off the node", nodes[i].Name, taints(nodes[i]))
		}
		return nil
	})
}

// requiredLabels returns the node labels that the pod requires, with the allowed values of each. A label without values
// may have any.
func requiredLabels(spec corev1.PodSpec) map[string][]string {
	wantedLabels := map[string][]string{}
	if spec.Affinity != nil && spec.Affinity.NodeAffinity != nil && spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		terms := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
		count := map[string]int{}
		for _, term := range terms {
			for _, e := range term.MatchExpressions {
				if e.Operator == corev1.NodeSelectorOpIn || e.Operator == corev1.NodeSelectorOpExists {
					count[e.Key]++
					wantedLabels[e.Key] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(wantedLabels[e.Key], e.Values))))
				}
			}
		}
		maps.DeleteFunc(wantedLabels, func(key string, _ []string) bool { return count[key] < len(terms) }) // terms are alternatives
	}
	for key, value := range spec.NodeSelector {
		wantedLabels[key] = []string{value}
	}
	return wantedLabels
}

// selectsNode reports whether a pod's node selector and affinity allow a node, whatever its taints.
func selectsNode(spec corev1.PodSpec, n corev1.Node) bool {
	n.Spec.Taints = nil
	return kube.TakesPods(&n, spec)
}

func describeLabels(wantedLabels map[string][]string) string {
	var words []string
	for key, values := range wantedLabels {
		words = append(words, strings.TrimSuffix(key+"="+strings.Join(values, "|"), "="))
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}

// tainted reports whether a taint keeps other pods off the node. It ignores Kubernetes' node condition taints.
func tainted(n corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return (t.Effect == corev1.TaintEffectNoSchedule || t.Effect == corev1.TaintEffectNoExecute) &&
			!strings.HasPrefix(t.Key, "node.kubernetes.io/")
	})
}

func taints(n corev1.Node) string {
	if len(n.Spec.Taints) == 0 {
		return "no taint"
	}
	var words []string
	for _, t := range n.Spec.Taints {
		words = append(words, t.ToString())
	}
	return strings.Join(words, ", ")
}

// runOnPool succeeds if every Vault pod runs on a node of the pool.
func runOnPool(pool map[string]bool) OmegaMatcher {
	return conformance.Matcher(func(vault []corev1.Pod) error {
		if len(vault) == 0 {
			return errors.New("there is no Vault pod")
		}
		for _, p := range vault {
			if p.Spec.NodeName == "" {
				return fmt.Errorf("Vault pod %s is not scheduled on a node", p.Name)
			}
			if !pool[p.Spec.NodeName] {
				return fmt.Errorf("Vault pod %s is on node %s, which is not in the pool", p.Name, p.Spec.NodeName)
			}
		}
		return nil
	})
}

// haveNoOtherWorkloads succeeds if no unrelated pod runs on the pool. It allows DaemonSet pods, static pods, terminated
// pods, other Vault servers, and their restore drills and certificate renewals, which handle the same secrets.
func haveNoOtherWorkloads(vault []corev1.Pod, pool map[string]bool) OmegaMatcher {
	return conformance.Matcher(func(all []corev1.Pod) error {
		homes := map[string]bool{} // namespaces that have a Vault on the pool
		ours := map[string]bool{}
		for _, p := range vault {
			homes[p.Namespace], ours[p.Namespace+"/"+p.Name] = true, true
		}
		for _, p := range all {
			if pool[p.Spec.NodeName] && isServer(p) {
				homes[p.Namespace], ours[p.Namespace+"/"+p.Name] = true, true
			}
		}
		var foreign []string
		for _, p := range all {
			name := p.Namespace + "/" + p.Name
			job := homes[p.Namespace] && slices.Contains([]string{target.DrillComponent, target.RenewalComponent}, p.Labels["component"])
			if !pool[p.Spec.NodeName] || kube.PodEnded(&p) || ours[name] || job || ofNode(p) || volumeHelper(p) {
				continue
			}
			foreign = append(foreign, name+" on "+p.Spec.NodeName)
		}
		if len(foreign) == 0 {
			return nil
		}
		slices.Sort(foreign)
		return fmt.Errorf("%s on the pool's nodes: %s; want only Vault and DaemonSet pods there", english.CountOf(len(foreign), "unrelated pod is", "unrelated pods are"), enumerate(foreign))
	})
}

// servers are the container names of Vault and OpenBao in the common charts and in bank-vaults.
var servers = []string{"vault", "openbao"}

// isServer reports whether a pod is a server of any Vault.
func isServer(p corev1.Pod) bool {
	return slices.ContainsFunc(p.OwnerReferences, func(o metav1.OwnerReference) bool { return o.Kind == "StatefulSet" }) &&
		slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return slices.Contains(servers, c.Name) })
}

// isOtherServer reports whether a pod is a running server of another Vault.
func isOtherServer(p corev1.Pod, vault []corev1.Pod) bool {
	same := func(own corev1.Pod) bool { return own.Namespace == p.Namespace && own.Name == p.Name }
	return isServer(p) && !kube.PodEnded(&p) && !slices.ContainsFunc(vault, same)
}

// ownNodes returns the name of the platform if every Vault pod has its own node and kernel, or else "".
func ownNodes(vault []corev1.Pod, nodes []corev1.Node) string {
	platform := ""
	for _, p := range vault {
		at := slices.IndexFunc(nodes, func(n corev1.Node) bool { return n.Name == p.Spec.NodeName })
		switch {
		case at >= 0 && nodes[at].Labels["eks.amazonaws.com/compute-type"] == "fargate":
			platform = "AWS Fargate"
		case at >= 0 && nodes[at].Labels["type"] == "virtual-kubelet":
			platform = "a virtual kubelet"
		default:
			return ""
		}
	}
	return platform
}

func ofNode(p corev1.Pod) bool {
	byNode := func(o metav1.OwnerReference) bool { return o.Kind == "DaemonSet" || o.Kind == "Node" }
	return slices.ContainsFunc(p.OwnerReferences, byNode) || p.Labels[target.RunLabel] != "" // a temporary pod of this run
}

var endsInVolumeName = regexp.MustCompile(`-pvc-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// volumeHelper reports whether a pod is a short-lived helper that a local volume provisioner, such as the one in kind
// and k3s, runs to create or delete a volume.
func volumeHelper(p corev1.Pod) bool {
	return len(p.OwnerReferences) == 0 && p.Spec.RestartPolicy == corev1.RestartPolicyNever && endsInVolumeName.MatchString(p.Name)
}
