package stack

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// checkNodes requires one schedulable node per pod, in the number of zones that opts specifies.
func checkNodes(ctx context.Context, client kubernetes.Interface, opts Options, set *appsv1.StatefulSet) ([]error, error) {
	pod := set.Spec.Template.Spec
	if len(pod.SchedulingGates) > 0 {
		return []error{fmt.Errorf("the scheduling gate %s would keep each new pod of Vault Pending: "+
			"remove schedulingGates from the patches", pod.SchedulingGates[0].Name)}, nil
	}
	selector := labels.SelectorFromSet(pod.NodeSelector).String()
	list, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, ignoreForbidden(fmt.Errorf("listing the nodes for Vault: %w", err))
	}
	all := nodeProblems(list.Items, pod, selector, opts)
	warning := "Vault stays pending until the autoscaler adds its nodes; if that takes too long, deploy again"
	details := []any{"timeout", opts.Timeout}
	if len(all) == 0 {
		all, err = checkPreemption(ctx, client, list.Items, set, opts.Zones)
		warning, details = "Vault's nodes are full, and the scheduler evicts pods of lower priority before a node is added", nil
	}
	if err != nil {
		return nil, err
	}
	if opts.Autoscaled {
		for _, lack := range all {
			slog.Warn(warning, append([]any{"lack", lack}, details...)...)
		}
		return nil, nil
	}
	// The Kubernetes API does not show whether an autoscaler's node pools have a machine type that fits the pod.
	for i, problem := range all {
		all[i] = fmt.Errorf("%w; if an autoscaler adds suitable nodes, set `autoscaled: true`", problem)
	}
	return all, nil
}

// nodeProblems returns the reasons why the selected nodes cannot run Vault.
func nodeProblems(nodes []corev1.Node, pod corev1.PodSpec, selector string, opts Options) []error {
	kubectl, wanted := opts.Cluster.Kubectl(""), opts.Zones
	remediation := "provide three untainted nodes, or select other nodes with a node selector and tolerations"
	if selector != "" {
		remediation = fmt.Sprintf("label three nodes, ideally one per zone (%s label node NAME %s %s=ZONE), and taint them to exclude other pods (%s taint node NAME %s:NoSchedule)",
			kubectl, strings.ReplaceAll(selector, ",", " "), zoneLabel, kubectl, strings.Split(selector, ",")[0])
	}
	if len(nodes) == 0 && selector != "" {
		return []error{fmt.Errorf("no node has the label %s, so Vault cannot be scheduled: %s", selector, remediation)}
	}
	usable, zones := 0, map[string]bool{}
	var problems []string
	for i := range nodes {
		if why := podspec.Unusable(&nodes[i], pod); why != "" {
			problems = append(problems, fmt.Sprintf("node %s %s", nodes[i].Name, why))
			continue
		}
		usable++
		zones[nodes[i].Labels[zoneLabel]] = true
	}
	if usable < Pods {
		of := ""
		if selector != "" {
			of = " (label " + selector + ")"
		}
		return []error{fmt.Errorf("%d of the %d nodes that Vault needs are usable%s: %s", usable, Pods, of, strings.Join(append(problems, remediation), "; "))}
	}
	if len(zones) < wanted {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(zones)), func(zone string) bool { return zone == "" })
		return []error{fmt.Errorf("Vault's nodes span %d zones (%s), but %d are required: add nodes in other zones, label existing ones with %s=ZONE, or require fewer zones (losing one zone may then cause quorum loss)",
			len(names), strings.Join(names, ", "), wanted, zoneLabel)}
	}
	if wanted == 0 && selector != "" && len(zones) < Pods {
		slog.Warn("Vault's nodes span fewer zones than there are pods, so losing one zone may cause quorum loss", "zones", len(zones), "pods", Pods)
	}
	return nil
}

const defaultClass = "storageclass.kubernetes.io/is-default-class"

// checkStorage requires the storage class to exist unless a PVC already does. It is skipped if the user cannot list
// storage classes; a missing class then shows up as a pending pod.
func checkStorage(ctx context.Context, client kubernetes.Interface, set *appsv1.StatefulSet) ([]error, error) {
	if len(set.Spec.VolumeClaimTemplates) == 0 {
		return nil, nil
	}
	claim := set.Spec.VolumeClaimTemplates[0]
	for i := range Pods {
		_, err := client.CoreV1().PersistentVolumeClaims(set.Namespace).Get(ctx, fmt.Sprintf("%s-%s-%d", claim.Name, set.Name, i), metav1.GetOptions{})
		if err == nil {
			return nil, nil
		}
	}
	classes, err := client.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing the storage classes: %w", err)
	}
	var names []string
	for _, class := range classes.Items {
		names = append(names, class.Name)
		wanted := claim.Spec.StorageClassName
		if wanted != nil && class.Name == *wanted || wanted == nil && class.Annotations[defaultClass] == "true" {
			return nil, nil
		}
	}
	there := "no storage class exists, so install a storage driver"
	if len(names) > 0 {
		there = "specify one of " + strings.Join(names, ", ")
	}
	if claim.Spec.StorageClassName == nil {
		return []error{fmt.Errorf("the cluster has no default storage class for Vault's PVCs: %s", there)}, nil
	}
	return []error{fmt.Errorf("the cluster has no storage class %s for Vault's PVCs: %s", *claim.Spec.StorageClassName, there)}, nil
}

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
