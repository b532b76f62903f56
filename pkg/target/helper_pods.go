package target

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// FileHelpers configures the helper pods that a run starts, such as the prober.
type FileHelpers struct {
	// Namespace is an existing namespace. It replaces vaultproof-system for the load, and default for connection tests.
	Namespace    string            `json:"namespace"`
	NodeSelector map[string]string `json:"nodeSelector"`
	// Tolerations and ImagePullSecrets add to those of Vault's pods, which an empty list omits. The Secrets are in
	// Vault's namespace.
	Tolerations      []FileToleration `json:"tolerations"`
	ImagePullSecrets []string         `json:"imagePullSecrets"`
}

// FileToleration is a toleration, with the fields that it has in a pod.
type FileToleration struct {
	Key      string `json:"key"`
	Operator string `json:"operator"`
	Value    string `json:"value"`
	Effect   string `json:"effect"`
}

func (t FileToleration) toleration() corev1.Toleration {
	return corev1.Toleration{
		Key: t.Key, Operator: corev1.TolerationOperator(t.Operator), Value: t.Value, Effect: corev1.TaintEffect(t.Effect),
	}
}

func (h FileHelpers) clone() FileHelpers {
	h.NodeSelector = maps.Clone(h.NodeSelector)
	h.Tolerations = slices.Clone(h.Tolerations)
	h.ImagePullSecrets = slices.Clone(h.ImagePullSecrets)
	return h
}

func (h FileHelpers) check(s *bounded.Source) error {
	if h.Namespace != "" && len(validation.IsDNS1123Label(h.Namespace)) > 0 {
		return s.Errorf("helpers.namespace", "invalid helpers.namespace %q: use lowercase letters, digits and dashes", h.Namespace)
	}
	for _, key := range slices.Sorted(maps.Keys(h.NodeSelector)) {
		if value := h.NodeSelector[key]; len(validation.IsQualifiedName(key))+len(validation.IsValidLabelValue(value)) > 0 {
			return s.Errorf("helpers.nodeSelector",
				"invalid label %q in helpers.nodeSelector: use node labels, such as {pool: tools}", key+": "+value)
		}
	}
	for i, t := range h.Tolerations {
		if err := kube.CheckToleration(t.toleration()); err != nil {
			return s.Errorf(fmt.Sprintf("helpers.tolerations[%d]", i), "%v", err)
		}
	}
	for i, name := range h.ImagePullSecrets {
		if field := fmt.Sprintf("helpers.imagePullSecrets[%d]", i); len(validation.IsDNS1123Subdomain(name)) > 0 {
			return s.Errorf(field, "invalid %s: use the name of a Secret in Vault's namespace", field)
		}
	}
	return nil
}

// HelperNamespace returns the namespace that the target file sets for helper pods, or "" if it sets none.
func (t *Target) HelperNamespace() string { return t.explicit.Helpers.Namespace }

// HelperPlacement returns the settings of helper pods: those in the target file, and those of Vault's pods.
func (t *Target) HelperPlacement(ctx context.Context) (kube.Placement, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return kube.Placement{}, err
	}
	nodes, err := t.Nodes(ctx)
	if err != nil {
		return kube.Placement{}, err
	}
	file := t.explicit.Helpers.clone()
	p := kube.Placement{
		Namespace: file.Namespace, NodeSelector: file.NodeSelector, PullSecrets: file.ImagePullSecrets, PullSecretNamespace: t.Namespace,
	}
	for _, toleration := range file.Tolerations {
		p.Tolerations = append(p.Tolerations, toleration.toleration())
	}
	if len(pods) == 0 {
		return p, nil
	}
	// During a rollout, a pod that is not Ready may have an image that cannot be pulled.
	vault := pods[max(0, slices.IndexFunc(pods, func(pod corev1.Pod) bool { return PodReady(&pod) }))]
	p.Image = t.ImageIn(vault.Spec)
	p.AssignsUsers = vault.Annotations[sccAnnotation] != ""
	for _, ref := range vault.Spec.ImagePullSecrets {
		if !isEmptyList(file.ImagePullSecrets) && !slices.Contains(p.PullSecrets, ref.Name) {
			p.PullSecrets = append(p.PullSecrets, ref.Name)
		}
	}
	tolerate(&p, !isEmptyList(file.Tolerations), vault.Spec.Tolerations, pods, nodes)
	return p, nil
}

// isEmptyList distinguishes [] in the target file from a field that is not set.
func isEmptyList[T any](list []T) bool { return list != nil && len(list) == 0 }

// ImageIn returns the image of the Vault container in a pod, or "" if the pod has no such container.
func (t *Target) ImageIn(spec corev1.PodSpec) string {
	return kube.Container(spec, t.Container).Image
}

// tolerate gives helper pods Vault's tolerations if they inherit them and need them. Those tolerations also admit a
// pod to the nodes that faults hit, so these nodes are excluded if any other node is available.
func tolerate(p *kube.Placement, inherit bool, tolerations []corev1.Toleration, vault []corev1.Pod, nodes []corev1.Node) {
	runsVault := func(n corev1.Node) bool {
		return slices.ContainsFunc(vault, func(pod corev1.Pod) bool { return pod.Spec.NodeName == n.Name })
	}
	otherNodeAvailable := func() bool {
		return slices.ContainsFunc(nodes, func(n corev1.Node) bool {
			return kube.NodeReady(&n) && !n.Spec.Unschedulable && !runsVault(n) &&
				kube.TakesPods(&n, corev1.PodSpec{NodeSelector: p.NodeSelector, Tolerations: p.Tolerations})
		})
	}
	if inherit && !otherNodeAvailable() {
		// Vault's tolerations for node conditions often evict a pod sooner than the defaults do.
		for _, t := range tolerations {
			if !strings.HasPrefix(t.Key, "node.kubernetes.io/") && !slices.Contains(p.Tolerations, t) {
				p.Tolerations = append(p.Tolerations, t)
			}
		}
	}
	if len(p.Tolerations) == 0 || !otherNodeAvailable() {
		return
	}
	for _, n := range nodes {
		if runsVault(n) && !kube.TakesPods(&n, corev1.PodSpec{}) {
			p.ExcludedNodes = append(p.ExcludedNodes, n.Name)
		}
	}
}
