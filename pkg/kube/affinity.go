package kube

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// operators maps node selector operators to label selector operators.
var operators = map[corev1.NodeSelectorOperator]selection.Operator{
	corev1.NodeSelectorOpIn: selection.In, corev1.NodeSelectorOpNotIn: selection.NotIn,
	corev1.NodeSelectorOpExists: selection.Exists, corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
	corev1.NodeSelectorOpGt: selection.GreaterThan, corev1.NodeSelectorOpLt: selection.LessThan,
}

// Admits reports whether a node satisfies one of the terms of a node selector.
func Admits(selector corev1.NodeSelector, n corev1.Node) (bool, error) {
	for _, term := range selector.NodeSelectorTerms {
		all := len(term.MatchExpressions)+len(term.MatchFields) > 0
		for _, e := range term.MatchExpressions {
			requirement, err := labels.NewRequirement(e.Key, operators[e.Operator], e.Values)
			if err != nil {
				return false, fmt.Errorf("parsing the node selector requirement for label %s: %w", e.Key, err)
			}
			all = all && requirement.Matches(labels.Set(n.Labels))
		}
		for _, e := range term.MatchFields { // metadata.name is the only supported field
			all = all && slices.Contains(e.Values, n.Name) == (e.Operator == corev1.NodeSelectorOpIn)
		}
		if all {
			return true, nil
		}
	}
	return false, nil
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
	if !labels.SelectorFromSet(spec.NodeSelector).Matches(labels.Set(node.Labels)) {
		return false
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil || spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return true
	}
	admitted, err := Admits(*spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution, *node)
	return admitted && err == nil // the API server rejects invalid selectors
}
