package podspec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

var errUnknownController = errors.New("only the pod templates of StatefulSets and Deployments are supported")

// controller is the StatefulSet or the Deployment that recreates a pod.
type controller struct {
	client   kubernetes.Interface
	name     string // such as "StatefulSet vault/vault"
	selector *metav1.LabelSelector
	// One of these is set.
	set        *appsv1.StatefulSet
	deployment *appsv1.Deployment
}

// readController returns nil if the pod has no controller, or one whose template is immutable.
func readController(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) (*controller, error) {
	owner := metav1.GetControllerOf(pod)
	if owner == nil || owner.Kind == "Job" {
		return nil, nil
	}
	switch owner.Kind {
	case "StatefulSet":
		set, err := client.AppsV1().StatefulSets(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		name := "StatefulSet " + pod.Namespace + "/" + owner.Name
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
		return &controller{client: client, name: name, selector: set.Spec.Selector, set: set}, nil
	case "ReplicaSet": // the documented roles cannot read it, but its name leads to the Deployment
		parent := strings.TrimSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
		deployment, err := client.AppsV1().Deployments(pod.Namespace).Get(ctx, parent, metav1.GetOptions{})
		name := "Deployment " + pod.Namespace + "/" + parent
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
		return &controller{client: client, name: name, selector: deployment.Spec.Selector, deployment: deployment}, nil
	}
	return nil, fmt.Errorf("it belongs to %s %s, and %w", owner.Kind, owner.Name, errUnknownController)
}

// IsOnlyReplica reports whether a pod runs Vault in a StatefulSet or Deployment that has no other replica.
func IsOnlyReplica(ctx context.Context, client kubernetes.Interface, container string, pod *corev1.Pod) (bool, error) {
	if len(vaultContainers(pod, container)) == 0 {
		return false, nil
	}
	c, err := readController(ctx, client, pod)
	if errors.Is(err, errUnknownController) {
		return false, nil
	}
	if c == nil {
		return false, err
	}
	var replicas *int32
	if c.set != nil {
		replicas = c.set.Spec.Replicas
	} else {
		replicas = c.deployment.Spec.Replicas
	}
	return replicas != nil && *replicas == 1, nil
}

// siblings returns the pods of the same workload that run or are about to start.
func (c *controller) siblings(ctx context.Context, pod *corev1.Pod) ([]corev1.Pod, error) {
	selector, err := metav1.LabelSelectorAsSelector(c.selector)
	if err != nil {
		return nil, fmt.Errorf("parsing the selector of %s: %w", c.name, err)
	}
	list, err := c.client.CoreV1().Pods(pod.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selector.String()})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of %s: %w", c.name, err)
	}
	return slices.DeleteFunc(list.Items, func(other corev1.Pod) bool {
		return kube.PodEnded(&other) || other.DeletionTimestamp != nil || workloadOf(&other) != workloadOf(pod)
	}), nil
}

// workloadOf identifies a pod's workload across the ReplicaSets of a Deployment.
func workloadOf(pod *corev1.Pod) string {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return ""
	}
	return owner.Kind + " " + strings.TrimSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
}

// nextTemplate returns the template of a pod's replacement, and whether the pod was created from it too. The template
// is nil if the rollout is held back, so that the pod is recreated from its own revision.
func (c *controller) nextTemplate(ctx context.Context, pod *corev1.Pod) (_ *corev1.PodTemplateSpec, current bool, _ error) {
	if d := c.deployment; d != nil {
		// A new ReplicaSet that cannot create its pod, for example because of a quota, may succeed once this one is gone.
		waiting := slices.ContainsFunc(d.Status.Conditions, func(condition appsv1.DeploymentCondition) bool {
			return condition.Type == appsv1.DeploymentReplicaFailure
		})
		observed := d.Status.ObservedGeneration >= d.Generation
		if d.Spec.Paused && observed && !waiting {
			return nil, true, nil
		}
		return &d.Spec.Template, observed && d.Status.UpdatedReplicas > 0 && d.Status.UpdatedReplicas == d.Status.Replicas, nil
	}
	status, revision := c.set.Status, pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	observed := status.ObservedGeneration >= c.set.Generation
	switch {
	case !c.belowPartition(pod), observed && status.CurrentRevision == status.UpdateRevision:
		return &c.set.Spec.Template, observed && revision != "" && revision == status.UpdateRevision, nil
	case revision == status.CurrentRevision:
		return nil, true, nil
	}
	template, err := c.revision(ctx, status.CurrentRevision)
	return template, false, err
}

// belowPartition reports whether the StatefulSet recreates a pod from its current revision instead of the latest one.
func (c *controller) belowPartition(pod *corev1.Pod) bool {
	strategy := c.set.Spec.UpdateStrategy
	if strategy.Type == appsv1.OnDeleteStatefulSetStrategyType || strategy.RollingUpdate == nil || strategy.RollingUpdate.Partition == nil {
		return false
	}
	ordinal, err := strconv.Atoi(strings.TrimPrefix(pod.Name, c.set.Name+"-"))
	if c.set.Spec.Ordinals != nil {
		ordinal -= int(c.set.Spec.Ordinals.Start)
	}
	return err == nil && ordinal < int(*strategy.RollingUpdate.Partition)
}

// revision returns the pod template of a revision of the StatefulSet.
func (c *controller) revision(ctx context.Context, name string) (*corev1.PodTemplateSpec, error) {
	revision, err := c.client.AppsV1().ControllerRevisions(c.set.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading ControllerRevision %s/%s: %w", c.set.Namespace, name, err)
	}
	var set appsv1.StatefulSet
	if err := json.Unmarshal(revision.Data.Raw, &set); err != nil {
		return nil, fmt.Errorf("parsing ControllerRevision %s/%s: %w", c.set.Namespace, name, err)
	}
	return &set.Spec.Template, nil
}

// originalImage returns the image in the template that a pod was created from. It is empty if that cannot be read.
func (c *controller) originalImage(ctx context.Context, pod *corev1.Pod, container string) string {
	name := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	if c.set == nil || name == "" {
		return ""
	}
	template, err := c.revision(ctx, name)
	if err != nil {
		return "" // the caller sends a dry run instead
	}
	return kube.Container(template.Spec, container).Image
}

// replacement returns the pod that the controller would create. It has no name, so that a dry run does not collide
// with the existing pod.
func (c *controller) replacement(pod *corev1.Pod, template *corev1.PodTemplateSpec) *corev1.Pod {
	owner := metav1.GetControllerOf(pod)
	owner.BlockOwnerDeletion = nil // it can require another permission
	next := &corev1.Pod{Spec: *template.Spec.DeepCopy(),
		Namespace: pod.Namespace, GenerateName: owner.Name + "-", OwnerReferences: []metav1.OwnerReference{*owner},
		Labels: maps.Clone(template.Labels), Annotations: maps.Clone(template.Annotations)}
	if c.set != nil {
		next.Spec.Volumes = WithClaims(next.Spec.Volumes, c.set.Spec.VolumeClaimTemplates, pod.Name)
	}
	return next
}
