package stack

import (
	"context"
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

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// restartGrace is how long an unavailable pod may take to become ready before it is replaced ahead of the
	// others. A normal restart takes much less.
	restartGrace = time.Minute
	// replacementTimeout is how long the replacement pod may take to become ready.
	replacementTimeout = 3 * time.Minute
)

// applier is the subset of kube.Client that plans and applies changes.
type applier interface {
	Plan(ctx context.Context, objects kube.Objects) (kube.Changes, error)
	Apply(ctx context.Context, objects kube.Objects) error
}

// replaceStuck replaces the only unavailable pod if the controller would replace a different pod first. The
// controller starts with the highest ordinal and, with the Parallel pod management that the stack requires, ignores
// the readiness of lower ordinals, so two of three pods would be down. If more pods are down, quorum is already
// lost and new pods may restore it.
func replaceStuck(ctx context.Context, client kubernetes.Interface, cluster applier, objects kube.Objects) error {
	next := objects.Find("StatefulSet", statefulSetName)
	rolls, err := replacesPods(ctx, client, cluster, next)
	if err != nil || !rolls {
		return err
	}
	stuck, err := awaitReady(ctx, client, next.GetNamespace(), restartGrace)
	if err != nil || stuck == nil {
		return err
	}
	slog.Warn("replacing an unavailable pod first, because taking down another pod would cause quorum loss", "pod", stuck.Name)
	held, err := withOnDeleteStrategy(objects)
	if err != nil {
		return err
	}
	if err := cluster.Apply(ctx, held); err != nil {
		return err
	}
	err = client.CoreV1().Pods(stuck.Namespace).Delete(ctx, stuck.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &stuck.UID}})
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("replacing unavailable pod %s/%s: %w", stuck.Namespace, stuck.Name, err)
	}
	stuck, err = awaitReady(ctx, client, next.GetNamespace(), replacementTimeout)
	if err != nil || stuck == nil {
		return err
	}
	return fmt.Errorf("pod %s/%s is still not ready after being replaced; the other pods were not changed, to preserve quorum: find the cause with `kubectl describe pod -n %s %s`, then deploy again",
		stuck.Namespace, stuck.Name, stuck.Namespace, stuck.Name)
}

// awaitReady waits until no pod blocks the rollout. After the timeout it returns the pod that still does.
func awaitReady(ctx context.Context, client kubernetes.Interface, namespace string, timeout time.Duration) (*corev1.Pod, error) {
	var stuck *corev1.Pod
	err := wait.PollUntilContextTimeout(ctx, readyPoll, timeout, true, func(ctx context.Context) (bool, error) {
		pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
		if err != nil {
			return false, fmt.Errorf("listing the pods of namespace %s before they are replaced: %w", namespace, err)
		}
		was := stuck
		if stuck = blockingPod(namespace, pods.Items); stuck != nil && was == nil {
			slog.Info("waiting for a pod to become ready before replacing the others", "pod", stuck.Name, "atMost", timeout)
		}
		return stuck == nil, nil
	})
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("waiting for the pods in namespace %s to become ready before replacing the others: %w", namespace, context.Cause(ctx))
	case wait.Interrupted(err):
		return stuck, nil
	}
	return nil, err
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
// rollout is incomplete.
func replacesPods(ctx context.Context, client kubernetes.Interface, cluster applier, next *unstructured.Unstructured) (bool, error) {
	live, err := client.AppsV1().StatefulSets(next.GetNamespace()).Get(ctx, next.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && live.DeletionTimestamp != nil {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading StatefulSet %s/%s: %w", next.GetNamespace(), next.GetName(), err)
	}
	changes, err := cluster.Plan(ctx, kube.Objects{next})
	if err != nil {
		return false, fmt.Errorf("checking whether the pods of StatefulSet %s/%s would be replaced: %w", next.GetNamespace(), next.GetName(), err)
	}
	return live.Status.CurrentRevision != live.Status.UpdateRevision || slices.ContainsFunc(changes, replaces), nil
}

// replaces reports whether a StatefulSet change may replace pods. An update without fields counts, because it
// means that a webhook rejected the dry run.
func replaces(c kube.Change) bool {
	return c.Action == kube.Remake || c.Action == kube.Update && len(c.Fields) == 0 || slices.ContainsFunc(c.Fields, func(f kube.Field) bool { return strings.HasPrefix(f.Path, "spec.template.") })
}

// blockingPod returns the only pod that is not ready, unless the controller would replace it first. It returns nil
// if no pod or several pods are not ready. For a missing pod, only the name and namespace are set.
func blockingPod(namespace string, pods []corev1.Pod) *corev1.Pod {
	var down []*corev1.Pod
	for i := range Pods {
		name := fmt.Sprintf("%s-%d", statefulSetName, i)
		at := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.Name == name })
		switch {
		case at < 0:
			down = append(down, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}})
		case pods[at].DeletionTimestamp != nil || !kube.HasCondition(&pods[at], corev1.PodReady):
			down = append(down, &pods[at])
		}
	}
	if len(down) != 1 || down[0].Name == fmt.Sprintf("%s-%d", statefulSetName, Pods-1) {
		return nil
	}
	return down[0]
}
