package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// restartGrace is how long an unavailable pod may take to become ready before it is replaced ahead of the
	// others. A normal restart takes much less.
	restartGrace = time.Minute
	// replacementTimeout is the minimum time for a pod to stop and for its replacement to become ready.
	replacementTimeout = 3 * time.Minute
)

// applier is the subset of kube.Client that plans and applies changes.
type applier interface {
	Plan(ctx context.Context, objects kube.Objects) (kube.Changes, error)
	Apply(ctx context.Context, objects kube.Objects) error
}

// replacePods updates the pods one at a time: an unavailable pod, then the standbys, and the active pod last, so that
// the leader changes once. The controller starts with the highest ordinal, which can change the leader three times.
// With the Parallel pod management that the stack requires, it also ignores the readiness of lower ordinals, so two of
// three pods could be down. If they already are, quorum is lost, and they are replaced together.
func replacePods(ctx context.Context, faults *fault.Env, cluster applier, objects kube.Objects, timeout time.Duration) error {
	client, next := faults.Client, objects.Find("StatefulSet", statefulSetName)
	rolls, err := replacesPods(ctx, client, cluster, next)
	if err != nil || !rolls {
		return err
	}
	held, err := withOnDeleteStrategy(objects)
	if err != nil {
		return err
	}
	r := &rollout{client: client, namespace: next.GetNamespace()}
	// The other conditions depend on the new objects, but a halt should leave a healthy stack as it is.
	halt := fault.CheckHalt(ctx, client, target.ClusterSelection{}, r.namespace)
	if halt != nil && r.observe(ctx) == nil && len(r.down) == 0 {
		return fmt.Errorf("the deployment would replace Vault's pods, but %w", halt)
	}
	if err := cluster.Apply(ctx, held); err != nil {
		return err
	}
	decide := func(pod corev1.Pod) (fault.Permit, error) {
		permit, err := faults.Decide(ctx, fault.Disruption{Pods: []corev1.Pod{pod}, Others: r.outdated})
		if err != nil {
			return permit, fmt.Errorf("pod %s/%s was not replaced (fix this, then deploy again): %w", r.namespace, pod.Name, err)
		}
		return permit, nil
	}
	timeout = max(timeout, replacementTimeout)
	err = r.await(ctx, restartGrace, func() bool { return len(r.down) != 1 })
	if err != nil {
		return err
	}
	if len(r.down) > 1 {
		return r.repair(ctx, decide)
	}
	for len(r.outdated) > 0 {
		pod := r.outdated[0]
		if len(r.down) == 0 || r.down[0] == pod.Name {
			permit, refusal := decide(pod)
			if refusal != nil {
				return refusal
			}
			slog.Info("replacing a pod", "pod", pod.Name, "active", pod.Labels[labelActive])
			err = permit.Delete(ctx, &pod)
		}
		if apierrors.IsForbidden(err) && len(r.down) == 0 {
			slog.Warn("no permission to delete pods, so Kubernetes replaces them, which can change the leader three times")
			return nil
		}
		if kube.IgnoreReplaced(err) != nil {
			return fmt.Errorf("replacing pod %s/%s: %w", r.namespace, pod.Name, err)
		}
		err = r.await(ctx, timeout, func() bool { return len(r.down) == 0 })
		if err != nil {
			return err
		}
		if len(r.down) > 0 {
			return fmt.Errorf("pod %s/%s is not ready after %s, so no other pod was replaced, to preserve quorum: find the "+
				"cause with `%s describe pod %[2]s`, then deploy again%[5]s",
				r.namespace, r.down[0], timeout, target.ClusterSelection{}.Kubectl(r.namespace), diagnose(ctx, client, r.namespace))
		}
	}
	return nil
}

// rollout is the last observed state of an update.
type rollout struct {
	client    kubernetes.Interface
	namespace string
	// down names the pods that are missing, terminating or not ready.
	down []string
	// outdated has the pods on an older revision, in the order of their replacement.
	outdated []corev1.Pod
}

// await observes the pods until done returns true or the timeout ends. It fails only if the last observation did.
func (r *rollout) await(ctx context.Context, timeout time.Duration, done func() bool) (err error) {
	_ = wait.PollUntilContextTimeout(ctx, readyPoll, timeout, true, func(context.Context) (bool, error) {
		err = r.observe(ctx)
		return err == nil && done(), nil
	})
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil {
		return fmt.Errorf("replacing the pods in namespace %s (deploy again to continue): %w", r.namespace, err)
	}
	return nil
}

func (r *rollout) observe(ctx context.Context) error {
	set, err := r.client.AppsV1().StatefulSets(r.namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if set.Status.ObservedGeneration < set.Generation {
		return errors.New("the StatefulSet controller has not observed the change")
	}
	list, err := r.client.CoreV1().Pods(r.namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return err
	}
	var unavailable, standbys, active []corev1.Pod
	r.down = nil
	for i := Pods - 1; i >= 0; i-- {
		name := fmt.Sprintf("%s-%d", statefulSetName, i)
		at := slices.IndexFunc(list.Items, func(p corev1.Pod) bool { return p.Name == name })
		if at < 0 || list.Items[at].DeletionTimestamp != nil {
			r.down = append(r.down, name)
			continue
		}
		pod := list.Items[at]
		group := &standbys
		if !kube.HasCondition(&pod, corev1.PodReady) {
			r.down = append(r.down, name)
			group = &unavailable
		} else if pod.Labels[labelActive] == "true" {
			group = &active
		}
		if outdated(&pod, set.Status.UpdateRevision) {
			*group = append(*group, pod)
		}
	}
	r.outdated = slices.Concat(unavailable, standbys, active)
	return nil
}

// repair replaces the pods that are down, which may restore the quorum. The controller would wait for its first new pod
// to be ready, which that pod cannot be without a peer. repair returns nil if the controller may replace the others.
func (r *rollout) repair(ctx context.Context, decide func(corev1.Pod) (fault.Permit, error)) error {
	var refusal error
	permits := map[string]fault.Permit{}
	for _, pod := range r.outdated {
		permit, err := decide(pod)
		if err == nil {
			permits[pod.Name] = permit
		}
		refusal = cmp.Or(refusal, err)
	}
	failures := []error{refusal}
	for _, pod := range r.outdated {
		permit, permitted := permits[pod.Name]
		if !permitted || !slices.Contains(r.down, pod.Name) {
			continue
		}
		slog.Info("replacing a pod to restore the quorum", "pod", pod.Name)
		err := kube.IgnoreReplaced(permit.Delete(ctx, &pod))
		if apierrors.IsForbidden(err) && refusal == nil {
			slog.Warn("no permission to delete pods, so Kubernetes replaces them, which may not restore the quorum")
			break
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("replacing pod %s/%s: %w", r.namespace, pod.Name, err))
		}
	}
	return errors.Join(failures...)
}

// withOnDeleteStrategy returns the objects with the StatefulSet's update strategy set to OnDelete.
func withOnDeleteStrategy(objects kube.Objects) (kube.Objects, error) {
	held := slices.Clone(objects)
	i := slices.Index(held, held.Find("StatefulSet", statefulSetName))
	held[i] = held[i].DeepCopy()
	strategy := map[string]any{"type": string(appsv1.OnDeleteStatefulSetStrategyType)}
	if err := unstructured.SetNestedMap(held[i].Object, strategy, "spec", "updateStrategy"); err != nil {
		return nil, fmt.Errorf("changing the update strategy of StatefulSet %s: %w", statefulSetName, err)
	}
	return held, nil
}

// replacesPods reports whether applying next would replace the pods of an existing StatefulSet, or an earlier
// rollout may be incomplete.
func replacesPods(ctx context.Context, client kubernetes.Interface, cluster applier, next *unstructured.Unstructured) (bool, error) {
	live, err := deployedSet(ctx, client, next.GetNamespace())
	if live == nil || live.DeletionTimestamp != nil {
		return false, err
	}
	changes, err := cluster.Plan(ctx, kube.Objects{next})
	if err != nil {
		return false, fmt.Errorf("checking whether the pods of StatefulSet %s/%s would be replaced: %w", next.GetNamespace(), next.GetName(), err)
	}
	// With OnDelete, which the printed manifests use, equal revisions do not prove that the pods are up to date.
	incomplete := live.Status.CurrentRevision != live.Status.UpdateRevision ||
		live.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
	return incomplete || slices.ContainsFunc(changes, replaces), nil
}

// replaces reports whether a StatefulSet change may replace pods. An update without fields counts, because it
// means that a webhook rejected the dry run.
func replaces(c kube.Change) bool {
	return c.Action == kube.Remake || c.Action == kube.Update && len(c.Fields) == 0 || slices.ContainsFunc(c.Fields, func(f kube.Field) bool { return strings.HasPrefix(f.Path, "spec.template.") })
}
