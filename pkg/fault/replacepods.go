package fault

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// successorTimeout is how long a replacement pod may take to start or become Ready, because moving a cloud disk to
// another node takes minutes. A manually unsealed Vault takes longer, and then no further pod is replaced.
var successorTimeout = 5 * time.Minute

// affectedPods returns the pods in which a chaos object may still be active, from the records that match which. While
// Chaos Mesh undoes it, the phase of a record is "Injected/Wait".
func affectedPods(object ctrl.Object, which func(*v1alpha1.Record) bool) []ctrl.ObjectKey {
	return podsOf(object, func(r *v1alpha1.Record) bool {
		return r.Phase != "" && r.Phase != v1alpha1.NotInjected && which(r)
	})
}

// podsOf returns the pods in the records of a chaos object that match which. A one-shot fault such as a kill has none.
func podsOf(object ctrl.Object, which func(*v1alpha1.Record) bool) []ctrl.ObjectKey {
	inner, ok := object.(v1alpha1.InnerObject)
	if !ok || inner.IsOneShot() {
		return nil
	}
	var pods []ctrl.ObjectKey
	for _, r := range inner.GetStatus().Experiment.Records {
		parts := strings.Split(r.Id, "/") // namespace, pod and perhaps container
		if len(parts) < 2 || !which(r) {
			continue
		}
		if key := (ctrl.ObjectKey{Namespace: parts[0], Name: parts[1]}); !slices.Contains(pods, key) {
			pods = append(pods, key)
		}
	}
	return pods
}

// selected reports whether a record is for a pod that the object selects, rather than one on the other side of a
// partition. The rules on that side match only the selected pods' addresses, which change when they are replaced.
func selected(r *v1alpha1.Record) bool { return !acrossFrom(r) }

func acrossFrom(r *v1alpha1.Record) bool { return r.SelectorKey == ".Target" }

// replaceAffected replaces, one at a time, the pods with a fault that Chaos Mesh failed to undo. Partition rules last as
// long as the pod's network namespace, and nothing in the cluster shows them.
func (e *Env) replaceAffected(ctx context.Context, object ctrl.Object) (pods []string, err error) {
	affected := affectedPods(object, selected)
	across := e.inEffectAcross(ctx, object)
	if across { // Chaos Mesh may have undone only this side
		affected = podsOf(object, selected)
	}
	for _, key := range affected {
		var pod corev1.Pod
		if err := e.Chaos.Get(ctx, key, &pod); apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return pods, fmt.Errorf("pod %s cannot be read: %w", key, err)
		}
		// A newer pod with the same name is not the one that the fault affected, even if it has another fault's rules.
		if !predatesFault(object, &pod) || !across && !e.inEffect(ctx, object, &pod) {
			continue
		}
		known, err := e.siblings(ctx, &pod)
		if err == nil {
			err = e.checkReplacementsReady(ctx, object, &pod, known)
		}
		if err == nil {
			err = e.replacePod(ctx, &pod)
		}
		if err != nil {
			return pods, err
		}
		pods = append(pods, key.String())
		if err := e.awaitSuccessor(ctx, &pod, known); err != nil {
			return pods, err
		}
	}
	return pods, nil
}

// checkReplacementsReady refuses to replace a pod while an earlier replacement has not recovered. That one may have been
// replaced for another object, because a quorum loss has one object per pod.
func (e *Env) checkReplacementsReady(ctx context.Context, object ctrl.Object, pod *corev1.Pod, siblings map[types.UID]corev1.Pod) error {
	recovered := e.recoveryTest()
	for _, p := range siblings {
		if p.UID != pod.UID && !predatesFault(object, &p) && !recovered(ctx, &p) {
			return fmt.Errorf("not replacing another pod until %s/%s is Ready: unseal it if it is not unsealed automatically",
				p.Namespace, p.Name)
		}
	}
	return nil
}

// inEffectAcross reports whether a partition is still active in a pod on its other side.
func (e *Env) inEffectAcross(ctx context.Context, object ctrl.Object) bool {
	return slices.ContainsFunc(affectedPods(object, acrossFrom), func(key ctrl.ObjectKey) bool {
		var pod corev1.Pod
		return e.Chaos.Get(ctx, key, &pod) == nil && e.inEffect(ctx, object, &pod)
	})
}

// inEffect reports whether a fault is active in a pod. If the node cannot confirm that, it assumes so for any pod that
// existed when the fault began.
func (e *Env) inEffect(ctx context.Context, object ctrl.Object, pod *corev1.Pod) bool {
	cut, ok := object.(*v1alpha1.NetworkChaos)
	running := slices.IndexFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
	if ok && cut.Spec.Action == v1alpha1.PartitionAction && running >= 0 {
		podEnv := e.forPod(pod, pod.Status.ContainerStatuses[running].Name) // all containers of a pod share its network
		if drops, err := podEnv.drops(ctx, pod); err == nil {
			return len(drops) > 0
		}
	}
	return predatesFault(object, pod)
}

// predatesFault reports whether a pod was created no later than the fault, by the API server's clock.
func predatesFault(object ctrl.Object, pod *corev1.Pod) bool {
	return !pod.CreationTimestamp.After(object.GetCreationTimestamp().Time)
}

// replacePod deletes a pod, provided that a controller recreates it without a pending change, and its data survives.
func (e *Env) replacePod(ctx context.Context, pod *corev1.Pod) error {
	key := ctrl.ObjectKeyFromObject(pod)
	if metav1.GetControllerOf(pod) == nil {
		return fmt.Errorf("cannot replace pod %s: it has no controller", key)
	}
	if !e.DataElsewhere && !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil }) {
		return fmt.Errorf("not replacing pod %s: it has no PVC, so its data could be lost", key)
	}
	permit, err := e.Decide(ctx, Disruption{Pods: []corev1.Pod{*pod}, Repair: true})
	if err != nil {
		return fmt.Errorf("not replacing pod %s: %w", key, err)
	}
	if err := e.recordDeletion(ctx, 0, pod.Name); err != nil {
		return err
	}
	if e.wouldShareStorage(pod, gracePeriod(pod)) {
		return permit.stopThenDelete(ctx, pod)
	}
	err = permit.Delete(ctx, pod)
	if kube.IgnoreReplaced(err) != nil {
		return fmt.Errorf("deleting pod %s: %w", key, err)
	}
	return nil
}

// siblings returns all pods of this pod's controller, including the pod itself.
func (e *Env) siblings(ctx context.Context, pod *corev1.Pod) (map[types.UID]corev1.Pod, error) {
	var list corev1.PodList
	if err := e.Chaos.List(ctx, &list, ctrl.InNamespace(pod.Namespace)); err != nil {
		return nil, fmt.Errorf("listing the pods in the same namespace as %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	owner := metav1.GetControllerOf(pod)
	pods := map[types.UID]corev1.Pod{}
	for _, p := range list.Items {
		if o := metav1.GetControllerOf(&p); o != nil && owner != nil && o.UID == owner.UID {
			pods[p.UID] = p
		}
	}
	return pods, nil
}

// recoveryTest returns a function that reports whether a replacement pod is Ready, or else is an unsealed standby that
// the readiness probe may reject by design. It finds Vault itself, because recovery may have only the journal.
func (e *Env) recoveryTest() func(context.Context, *corev1.Pod) bool {
	var vault *target.Target
	return func(ctx context.Context, pod *corev1.Pod) bool {
		if kube.HasCondition(pod, corev1.PodReady) {
			return true
		}
		standby := podspec.ReadinessOfStandby(pod.Spec, cmp.Or(e.Container, target.ProductVault))
		if standby == podspec.StandbyReady || !kube.ContainersRunning(pod) {
			return false
		}
		if vault == nil {
			file := target.File{Namespace: pod.Namespace, Container: e.Container}
			if owner := metav1.GetControllerOf(pod); owner != nil && owner.Kind == "StatefulSet" {
				file.StatefulSet = owner.Name
			}
			var err error
			vault, err = target.Find(ctx, e.Config, target.Options{Settings: file, RefuseWrites: true})
			if err != nil {
				slog.Debug("cannot query the seal status of a replaced pod", "pod", pod.Name, "reason", err.Error())
				return false
			}
		}
		states, _ := vault.State(ctx) // without a state, the pod has not recovered
		return slices.ContainsFunc(states, func(s target.PodState) bool { return s.Pod.UID == pod.UID && s.Unsealed() })
	}
}

// awaitSuccessor waits until a sibling that is not in known has recovered.
func (e *Env) awaitSuccessor(ctx context.Context, pod *corev1.Pod, known map[types.UID]corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	recovered := e.recoveryTest()
	err := wait.PollUntilContextCancel(ctx, pollEvery, true, func(ctx context.Context) (bool, error) {
		now, _ := e.siblings(ctx, pod) // retry until the deadline
		for uid, p := range now {
			if _, old := known[uid]; !old && recovered(ctx, &p) {
				return true, nil
			}
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("pod %s/%s was replaced, but the new pod is not Ready yet: unseal it if it is not unsealed automatically",
			pod.Namespace, pod.Name)
	}
	return nil
}

// replaceStuck replaces pods that prevent Chaos Mesh from undoing a partition. Before version 2.8.3, Chaos Mesh enters a
// pod's network namespace through a running container, so it fails during the kubelet's backoff of up to five minutes.
// Such a pod serves no clients, and its replacement has no rules.
func (e *Env) replaceStuck(ctx context.Context, object ctrl.Object) {
	if _, partition := object.(*v1alpha1.NetworkChaos); !partition {
		return
	}
	for _, key := range affectedPods(object, notUndone) {
		var pod corev1.Pod
		if e.Chaos.Get(ctx, key, &pod) != nil || pod.DeletionTimestamp != nil || !inBackOff(&pod) || !predatesFault(object, &pod) {
			continue
		}
		if err := e.replacePod(ctx, &pod); err != nil {
			continue // retried on the next poll, and reported at the end
		}
		slog.Info("replaced a pod in CrashLoopBackOff, because Chaos Mesh could not undo its partition", "pod", key.String())
	}
}

// notUndone reports whether Chaos Mesh has tried to undo a fault in a pod, and failed.
func notUndone(r *v1alpha1.Record) bool {
	return slices.ContainsFunc(r.Events, func(e v1alpha1.RecordEvent) bool {
		return e.Type == v1alpha1.TypeFailed && e.Operation == v1alpha1.Recover
	})
}

// inBackOff reports whether a container of the pod is in CrashLoopBackOff.
func inBackOff(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && c.State.Waiting.Reason == backOff
	})
}
