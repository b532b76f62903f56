package fault

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// pin replaces a selector and its mode by the names of the pods that they choose. Every pod that the selector matches
// must be in scope, even if the mode does not choose it. field is the selector's place in the object, for messages.
func (f *Chaos) pin(ctx context.Context, field string, s *v1alpha1.PodSelector, namespace string) ([]corev1.Pod, error) {
	if f.env == nil { // in CheckChaos
		return nil, nil
	}
	pods, err := f.env.matchPods(ctx, s.Selector, cmp.Or(namespace, f.env.Namespace))
	if err != nil {
		return nil, fmt.Errorf("%s.selector: %w", field, err)
	}
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
		return f.scope.Ignored != nil && f.scope.Ignored.Matches(labels.Set(pod.Labels))
	})
	if len(pods) == 0 {
		return nil, fmt.Errorf("%s.selector matches no pod; Vault's pods are in namespace %s", field, f.env.Namespace)
	}
	for _, pod := range pods {
		isApplication := f.scope.IsApplication != nil && f.scope.IsApplication(pod)
		if !f.isVault(pod) && !isApplication {
			return nil, fmt.Errorf("%s.selector matches pod %s/%s, which belongs to neither Vault nor the application "+
				"under test: narrow the selector", field, pod.Namespace, pod.Name)
		}
	}
	count, err := countForMode(s.Mode, s.Value, len(pods))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", field, err)
	}
	names := map[string][]string{}
	var chosen []corev1.Pod
	for _, i := range slices.Sorted(slices.Values(rand.Perm(len(pods))[:count])) {
		chosen = append(chosen, pods[i])
		names[pods[i].Namespace] = append(names[pods[i].Namespace], pods[i].Name)
	}
	*s = v1alpha1.PodSelector{Mode: v1alpha1.AllMode, Selector: v1alpha1.PodSelectorSpec{Pods: names}}
	return chosen, nil
}

// countForMode returns how many of the matching pods a mode chooses.
func countForMode(mode v1alpha1.SelectorMode, value string, matching int) (int, error) {
	number, err := strconv.Atoi(value)
	switch mode {
	case v1alpha1.AllMode:
		return matching, nil
	case v1alpha1.OneMode:
		return 1, nil
	case v1alpha1.FixedMode:
		if err == nil && number > 0 {
			return min(number, matching), nil
		}
		return 0, fmt.Errorf("value is %q: mode fixed requires a positive number", value)
	case v1alpha1.FixedPercentMode, v1alpha1.RandomMaxPercentMode:
		if err != nil || number <= 0 || number > 100 {
			return 0, fmt.Errorf("value is %q: mode %s requires a number from 1 to 100", value, mode)
		}
		count := (matching*number + 99) / 100 // a fault without a pod would test nothing
		if mode == v1alpha1.RandomMaxPercentMode {
			count = 1 + rand.IntN(count)
		}
		return count, nil
	}
	return 0, fmt.Errorf("mode is %q: set it to one, all, fixed, fixed-percent or random-max-percent", mode)
}

// matchPods returns the pods that a selector matches, without those that have ended or are being deleted. As in
// Chaos Mesh, a list of pods overrides the other fields.
func (e *Env) matchPods(ctx context.Context, s v1alpha1.PodSelectorSpec, defaultNamespace string) ([]corev1.Pod, error) {
	if len(s.Pods) > 0 {
		return e.namedPods(ctx, s.Pods)
	}
	byLabel, err := metav1.LabelSelectorAsSelector(&metav1.LabelSelector{
		MatchLabels: s.LabelSelectors, MatchExpressions: s.ExpressionSelectors,
	})
	if err != nil {
		return nil, err
	}
	nodes, err := e.matchNodes(ctx, s)
	if err != nil {
		return nil, err
	}
	options := metav1.ListOptions{
		LabelSelector: byLabel.String(), FieldSelector: fields.SelectorFromSet(s.FieldSelectors).String(),
	}
	s.DefaultNamespace(defaultNamespace)
	var pods []corev1.Pod
	for _, namespace := range slices.Compact(slices.Sorted(slices.Values(s.Namespaces))) {
		list, err := e.Client.CoreV1().Pods(namespace).List(ctx, options)
		if err != nil {
			return nil, fmt.Errorf("listing the pods in namespace %q: %w", namespace, err)
		}
		pods = append(pods, list.Items...)
	}
	byAnnotation := labels.SelectorFromValidatedSet(s.AnnotationSelectors)
	return slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
		onNode := len(s.Nodes)+len(s.NodeSelectors) == 0 || slices.Contains(nodes, pod.Spec.NodeName)
		inPhase := len(s.PodPhaseSelectors) == 0 || slices.Contains(s.PodPhaseSelectors, string(pod.Status.Phase))
		live := pod.DeletionTimestamp == nil && !kube.PodEnded(&pod)
		return !(live && onNode && inPhase && byAnnotation.Matches(labels.Set(pod.Annotations)))
	}), nil
}

func (e *Env) namedPods(ctx context.Context, names map[string][]string) (pods []corev1.Pod, _ error) {
	for _, namespace := range slices.Sorted(maps.Keys(names)) {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names[namespace]))) {
			pod, err := e.Client.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return nil, fmt.Errorf("reading pod %s/%s: %w", namespace, name, err)
			}
			pods = append(pods, *pod)
		}
	}
	return pods, nil
}

// matchNodes returns the nodes that a selector names, and those with its labels.
func (e *Env) matchNodes(ctx context.Context, s v1alpha1.PodSelectorSpec) ([]string, error) {
	names := slices.Clone(s.Nodes)
	if len(s.NodeSelectors) == 0 {
		return names, nil
	}
	list, err := e.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: labels.Set(s.NodeSelectors).String()})
	if err != nil {
		return nil, fmt.Errorf("listing the nodes: %w", err)
	}
	for _, node := range list.Items {
		names = append(names, node.Name)
	}
	return names, nil
}
