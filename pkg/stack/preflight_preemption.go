package stack

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	podresource "k8s.io/component-helpers/resource"
)

// checkPreemption requires room for Vault's pods on usable nodes. Without it, their priority would make the scheduler
// evict other pods, which may belong to another Vault.
func checkPreemption(ctx context.Context, client kubernetes.Interface, nodes []corev1.Node, set *appsv1.StatefulSet, wantedZones int) ([]error, error) {
	if set.Spec.Template.Spec.PriorityClassName == "" {
		return nil, nil
	}
	free, zones := 0, map[string]bool{}
	var full []string
	for i := range nodes {
		node := &nodes[i]
		if unusable(node, set.Spec.Template.Spec) != "" {
			continue
		}
		onNode := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node.Name).String()}
		pods, err := client.CoreV1().Pods(metav1.NamespaceAll).List(ctx, onNode)
		if apierrors.IsForbidden(err) {
			slog.Warn("cannot verify that Vault's pods fit without evicting others: this requires permission to list all pods")
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("listing the pods of node %s: %w", node.Name, err)
		}
		if lack := shortage(node, pods.Items, set); lack != "" {
			full = append(full, lack)
			continue
		}
		free++
		zones[node.Labels[zoneLabel]] = true
		if free >= Pods && len(zones) >= wantedZones {
			return nil, nil
		}
	}
	return []error{fmt.Errorf("the scheduler would evict other pods to make room for Vault (%s): "+
		"move those pods, add nodes, or lower Vault's requests with a patch", strings.Join(full, "; "))}, nil
}

// shortage describes what a node lacks for a pod of set next to the other pods, or returns "".
func shortage(node *corev1.Node, pods []corev1.Pod, set *appsv1.StatefulSet) string {
	wanted := podresource.PodRequests(&corev1.Pod{Spec: set.Spec.Template.Spec}, podresource.PodResourcesOptions{})
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		left, known := node.Status.Allocatable[name]
		left = left.DeepCopy()
		for i := range pods {
			pod := &pods[i]
			owner := metav1.GetControllerOf(pod)
			replaced := pod.Namespace == set.Namespace && owner != nil && owner.Name == set.Name
			ended := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
			placeholder := pod.Spec.Priority != nil && *pod.Spec.Priority < 0 // it exists to be evicted
			if !replaced && !ended && !placeholder && pod.DeletionTimestamp == nil {
				left.Sub(podresource.PodRequests(pod, podresource.PodResourcesOptions{})[name])
			}
		}
		if requested := wanted[name]; known && left.Cmp(requested) < 0 {
			return fmt.Sprintf("node %s has %s of %s left, and the pod requests %s", node.Name, &left, name, &requested)
		}
	}
	return ""
}
