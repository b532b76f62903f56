package isolation

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

var iso01 = conformance.Check{
	ID: "ISO-01", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "all Vault pods run on a dedicated node pool (labeled, with a NoSchedule taint) or on per-pod nodes, shared only with DaemonSets and other Vault servers",
	Source:    "HashiCorp production hardening, single tenancy; Vault on Kubernetes, production checklist",
	Observe:   "reads the nodes and their taints, the pods of all namespaces on each node, and the node selector of the Vault pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault shares its nodes with other workloads",
		Impact:  "A workload that escapes its container can reach Vault's memory, and a noisy neighbor can starve Vault of resources.",
		Fix:     "Reserve a node pool with a label and a taint, and schedule the Vault pods on it.",
		Example: `nodeSelector: {dedicated: vault}
tolerations:
  - {key: dedicated, operator: Equal, value: vault, effect: NoSchedule}
`,
	},
}

var _ = conformance.It(iso01, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	vault, err := r.Target.Pods(ctx)
	if err != nil {
		return r.CannotTell(err)
	}
	nodes, err := r.Target.Nodes(ctx)
	if err != nil {
		return r.CannotTell(err)
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.CannotTell(err)
	}
	if own := ownNodes(vault, nodes); own != "" {
		r.Note("%s runs each pod on its own node, so there is no node pool to check", own)
		return nil
	}
	pool, err := poolNodes(nodes, template.Spec)
	if err != nil {
		return err
	}
	r.Measure("pool_nodes_total", float64(len(pool)))
	if err := onlyOnPool(vault, pool); err != nil {
		return err
	}
	var all []corev1.Pod
	for _, node := range slices.Sorted(maps.Keys(pool)) {
		onNode := metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}
		coverage, err := walk.List(ctx, "pods on node "+node, r.Target.Client.CoreV1().Pods("").List, onNode, func(pod *corev1.Pod) error {
			all = append(all, *pod)
			return nil
		})
		if err != nil {
			return r.CannotTell(err)
		}
		r.Cover(coverage)
	}
	return noForeigners(vault, all, pool)
})

// poolNodes are the nodes that the pod template demands by label, and that keep
// others off by a NoSchedule taint.
func poolNodes(nodes []corev1.Node, spec corev1.PodSpec) (map[string]bool, error) {
	demanded := demandedLabels(spec)
	if len(demanded) == 0 {
		return nil, errors.New("the Vault pods require no node label (nodeSelector or required node affinity), want them pinned to a dedicated node pool " +
			"(server.nodeSelector and server.tolerations in HashiCorp's chart; GKE Autopilot creates such nodes automatically)")
	}
	pool := map[string]bool{}
	for _, n := range nodes {
		if !hasLabels(n.Labels, demanded) {
			continue
		}
		if !tainted(n) {
			return nil, fmt.Errorf("node %s in the pool has no NoSchedule taint (it has %s), want one that keeps other pods off the node", n.Name, taints(n))
		}
		pool[n.Name] = true
	}
	if len(pool) == 0 {
		return nil, fmt.Errorf("no node has the labels that the Vault pods require: %s", describeLabels(demanded))
	}
	return pool, nil
}

// demandedLabels are labels of which a node must have one of the values given.
func demandedLabels(spec corev1.PodSpec) map[string][]string {
	demanded := map[string][]string{}
	for key, value := range spec.NodeSelector {
		demanded[key] = []string{value}
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return demanded
	}
	required := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if required == nil || len(required.NodeSelectorTerms) != 1 {
		return demanded // alternatives bind to no single pool
	}
	for _, e := range required.NodeSelectorTerms[0].MatchExpressions {
		if e.Operator == corev1.NodeSelectorOpIn {
			demanded[e.Key] = e.Values
		}
	}
	return demanded
}

func hasLabels(labels map[string]string, demanded map[string][]string) bool {
	for key, values := range demanded {
		if !slices.Contains(values, labels[key]) {
			return false
		}
	}
	return true
}

func describeLabels(demanded map[string][]string) string {
	var words []string
	for key, values := range demanded {
		words = append(words, key+"="+strings.Join(values, "|"))
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}

// tainted ignores what Kubernetes itself puts on nodes that are out of order.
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

// onlyOnPool judges where the Vault pods are.
func onlyOnPool(vault []corev1.Pod, pool map[string]bool) error {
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
}

// noForeigners judges what else is on the pool. Pods of DaemonSets and static
// pods belong to each node; pods that have ended take nothing; a pool for Vaults is dedicated all
// the same if there are several of them, or a restore drill of one, which has the same data.
func noForeigners(vault, all []corev1.Pod, pool map[string]bool) error {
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
		over := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		drill := homes[p.Namespace] && p.Labels["component"] == target.DrillComponent
		if !pool[p.Spec.NodeName] || over || ours[name] || drill || ofNode(p) || volumeHelper(p) {
			continue
		}
		foreign = append(foreign, name+" on "+p.Spec.NodeName)
	}
	if len(foreign) == 0 {
		return nil
	}
	slices.Sort(foreign)
	return fmt.Errorf("%s on the pool's nodes: %s; want only Vault and DaemonSet pods there", plural(len(foreign), "unrelated pod is", "unrelated pods are"), enumerate(foreign))
}

// servers are the containers of Vault and OpenBao in the common charts, and in bank-vaults.
var servers = []string{"vault", "openbao"}

// isServer reports whether a pod is one of some Vault's servers.
func isServer(p corev1.Pod) bool {
	return slices.ContainsFunc(p.OwnerReferences, func(o metav1.OwnerReference) bool { return o.Kind == "StatefulSet" }) &&
		slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return slices.Contains(servers, c.Name) })
}

// ownNodes names the platform that gives each of the Vault pods a node of its own, with a kernel that
// it shares with nobody; empty if one of them has no such node.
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
	for _, o := range p.OwnerReferences {
		if o.Kind == "DaemonSet" || o.Kind == "Node" {
			return true
		}
	}
	return p.Labels[target.RunLabel] != "" // a probe pod of this run, gone after it
}

var endsInVolumeName = regexp.MustCompile(`-pvc-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// volumeHelper reports whether a pod is one that a provisioner of local volumes, such as that of kind and k3s, runs on a
// node for a few seconds to create or delete a volume.
func volumeHelper(p corev1.Pod) bool {
	return len(p.OwnerReferences) == 0 && p.Spec.RestartPolicy == corev1.RestartPolicyNever && endsInVolumeName.MatchString(p.Name)
}
