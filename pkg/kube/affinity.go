package kube

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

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
