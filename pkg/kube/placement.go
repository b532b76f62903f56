package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

// Placement is what helper pods need to be scheduled and started in a cluster. The zero value changes no pod.
type Placement struct {
	// Namespace is the existing namespace that the user chose for helper pods. Empty means each helper's default.
	Namespace    string
	NodeSelector map[string]string
	Tolerations  []corev1.Toleration
	// ExcludedNodes are nodes that the tolerations would admit, but that helper pods must not use.
	ExcludedNodes []string
	// Image is the image that Vault's pods run.
	Image string
	// PullSecrets are the names of image pull secrets in PullSecretNamespace.
	PullSecrets         []string
	PullSecretNamespace string
	// AssignsUsers is true on OpenShift, which assigns each namespace a range of user IDs and rejects others.
	AssignsUsers bool
}

// schedule adds the scheduling settings to a pod, unless it is bound to a node.
func (p Placement) schedule(spec *corev1.PodSpec) {
	if spec.NodeName != "" {
		return
	}
	spec.Tolerations = append(spec.Tolerations, p.Tolerations...)
	if len(p.NodeSelector) > 0 {
		spec.NodeSelector = labels.Merge(spec.NodeSelector, p.NodeSelector)
	}
	if len(p.ExcludedNodes) == 0 {
		return
	}
	spec.Affinity = cmp.Or(spec.Affinity, &corev1.Affinity{})
	spec.Affinity.NodeAffinity = cmp.Or(spec.Affinity.NodeAffinity, &corev1.NodeAffinity{})
	required := &spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if *required == nil {
		*required = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}}
	}
	for i := range (*required).NodeSelectorTerms {
		term := &(*required).NodeSelectorTerms[i]
		term.MatchFields = append(term.MatchFields, OtherNodes(p.ExcludedNodes).MatchFields...)
	}
}

// OtherNodes returns a term that matches all nodes except the named ones.
func OtherNodes(names []string) (others corev1.NodeSelectorTerm) {
	for _, name := range names { // the API accepts one value per requirement
		others.MatchFields = append(others.MatchFields, corev1.NodeSelectorRequirement{
			Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{name},
		})
	}
	return others
}

// ServicesNode is like the function [ServicesNode], but returns nil unless helper pods can run on such a node.
func (p Placement) ServicesNode(ctx context.Context, client kubernetes.Interface) (map[string]string, error) {
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: RoleLabel + "=" + RoleServices})
	if err != nil {
		return nil, fmt.Errorf("looking for a node with label %s=%s: %w", RoleLabel, RoleServices, err)
	}
	var spec corev1.PodSpec
	p.schedule(&spec)
	if !slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return TakesPods(&n, spec) }) {
		return nil, nil
	}
	return map[string]string{RoleLabel: RoleServices}, nil
}

// EnsureNamespace is like the function [EnsureNamespace], but never creates the namespace that the user chose.
func (p Placement) EnsureNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	if name == p.Namespace {
		return nil
	}
	return EnsureNamespace(ctx, client, name)
}

// CheckToleration returns an error, with the fix, if a toleration that a user wrote is invalid.
func CheckToleration(t corev1.Toleration) error {
	effects := []corev1.TaintEffect{"", corev1.TaintEffectNoSchedule, corev1.TaintEffectNoExecute, corev1.TaintEffectPreferNoSchedule}
	switch {
	case !slices.Contains(effects, t.Effect):
		return fmt.Errorf("invalid toleration effect %q: use NoSchedule, NoExecute or PreferNoSchedule, or omit it to match all effects", t.Effect)
	case t.Operator != "" && t.Operator != corev1.TolerationOpEqual && t.Operator != corev1.TolerationOpExists:
		return fmt.Errorf("invalid toleration operator %q: use Equal or Exists", t.Operator)
	case t.Operator == corev1.TolerationOpExists && t.Value != "":
		return fmt.Errorf("a toleration has the operator Exists and the value %q: remove one of them", t.Value)
	case t.Key == "" && t.Operator != corev1.TolerationOpExists:
		return errors.New("a toleration has no key: set the key of the taint, or use the operator Exists to tolerate all taints")
	}
	return nil
}

// Admits reports whether a node satisfies one of the terms of a node selector.
func Admits(selector corev1.NodeSelector, n corev1.Node) (bool, error) {
	admitted, err := nodeaffinity.NewLazyErrorNodeSelector(&selector).Match(&n)
	if err != nil {
		return false, fmt.Errorf("parsing the node selector: %w", err)
	}
	return admitted, nil
}

// transientTaintPrefix is the key prefix of the taints that Kubernetes sets, such as for a cordoned or unready node.
const transientTaintPrefix = "node.kubernetes.io/"

// TakesPods reports whether a node's labels and permanent taints allow pods with the given spec.
func TakesPods(node *corev1.Node, spec corev1.PodSpec) bool {
	for _, taint := range node.Spec.Taints {
		if taint.Effect == corev1.TaintEffectPreferNoSchedule || strings.HasPrefix(taint.Key, transientTaintPrefix) {
			continue
		}
		if !slices.ContainsFunc(spec.Tolerations, func(t corev1.Toleration) bool { return t.ToleratesTaint(logr.Discard(), &taint, false) }) {
			return false
		}
	}
	admitted, err := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: spec}).Match(node)
	return admitted && err == nil // the API server rejects invalid selectors
}
