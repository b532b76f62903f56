package stack

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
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
		if podspec.Unusable(node, set.Spec.Template.Spec) != "" {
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
		others := slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool {
			owner := metav1.GetControllerOf(&pod)
			replaced := pod.Namespace == set.Namespace && owner != nil && owner.Name == set.Name
			return replaced || pod.Spec.Priority != nil && *pod.Spec.Priority < 0 // a placeholder exists to be evicted
		})
		if lack := podspec.Shortage(&corev1.Pod{Spec: set.Spec.Template.Spec}, node, others); lack != "" {
			full = append(full, "node "+node.Name+" "+lack)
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
