package inject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Kubernetes takes up to 50 s to report a failed node, which is too long to keep a fault. So a node also counts as lost
// if its Vault has not responded for silentFor, and its kubelet then does not respond within kubeletTimeout.
const silentFor, kubeletTimeout = 2 * time.Second, 4 * time.Second

// podWatch finds the changes of Vault's pods that the run's faults do not explain.
type podWatch struct {
	vault   *target.Target
	log     *timeline.Log
	effects *effects

	known []watchedPod
	seals map[string]timeline.Event // the latest of each pod
	// wasSealed has the pods that were sealed since the last comparison. A sidecar may have unsealed them already.
	wasSealed []string
	read      int // the position in the log
}

// watchedPod is the state of a pod at the previous poll.
type watchedPod struct {
	corev1.Pod
	// serving means that Vault was unsealed, and that no fault affected it.
	serving bool
	// settled means that it has been serving at some time since the last fault that could terminate it.
	settled bool
}

func (w *podWatch) poll(ctx context.Context) (*Stop, error) {
	w.readSeals() // before the pods, so that the seal of a terminating pod counts as its deletion
	pods, err := w.vault.Pods(ctx)
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(pods, isLeaving)
	for _, before := range w.known {
		gone := !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == before.UID })
		if gone && !w.effects.excuse(before.Pod).deletion {
			return newStop(PodLost, fmt.Errorf("another actor deleted or evicted pod %s", before.Name)), nil
		}
	}
	wasSealed := w.wasSealed
	w.wasSealed = nil
	var known []watchedPod
	var failed *Stop
	for _, pod := range pods {
		before, excused := w.previous(pod), w.effects.excuse(pod)
		now := watchedPod{Pod: pod, serving: !excused.failure && w.isUnsealed(pod, before.serving)}
		now.settled = !excused.nodeLoss && (before.settled || before.serving || now.serving)
		known = append(known, now)
		if now.settled && w.nodeLost(ctx, pod, excused.during != "") {
			return newStop(PodLost, fmt.Errorf("node %s of pod %s is not ready", pod.Spec.NodeName, pod.Name)), nil
		}
		what := w.failure(before.Pod, pod, wasSealed)
		if before.serving && what != "" && !excused.failure && excused.during != "" {
			why := fmt.Errorf("%w: Vault in pod %s %s during %s", fault.ErrOtherPodFailed, pod.Name, what, excused.during)
			failed = cmp.Or(failed, newStop(PodFailed, why))
		} else if what != "" {
			known[len(known)-1].serving = false // the rest of this failure may be observed only during the next fault
		}
	}
	w.known = known
	return failed, nil
}

func (w *podWatch) readSeals() {
	var events []timeline.Event
	events, w.read = w.log.Next(w.read, timeline.Seal)
	for _, e := range events {
		w.seals[e.Subject] = e
		if e.Value == "sealed" {
			w.wasSealed = append(w.wasSealed, e.Subject)
		}
	}
}

// previous returns the state of a pod at the previous poll. A new pod has not changed, and was not serving.
func (w *podWatch) previous(pod corev1.Pod) watchedPod {
	for _, before := range w.known {
		if before.UID == pod.UID {
			return before
		}
	}
	return watchedPod{Pod: pod}
}

// isLeaving reports whether a pod is being deleted, or was evicted by its kubelet.
func isLeaving(pod corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || kube.PodEnded(&pod)
}

// isUnsealed keeps the previous result for a Vault that does not respond, because the kubelet reports a crash later.
func (w *podWatch) isUnsealed(pod corev1.Pod, previously bool) bool {
	seal := w.seals[pod.Name].Value
	return kube.RunningContainer(&pod, w.vault.Container) != "" && (seal == "unsealed" || seal == "unreachable" && previously)
}

// failure describes what happened to Vault between two polls, or returns "".
func (w *podWatch) failure(before, now corev1.Pod, wasSealed []string) string {
	switch {
	case kube.RunningContainer(&before, w.vault.Container) != kube.RunningContainer(&now, w.vault.Container):
		return "crashed"
	case slices.Contains(wasSealed, now.Name):
		return "sealed"
	}
	return ""
}

// nodeLost reports whether there is evidence that the node of a pod has failed. It sends no request for a healthy pod.
func (w *podWatch) nodeLost(ctx context.Context, pod corev1.Pod, duringFault bool) bool {
	seal := w.seals[pod.Name]
	if seal.Value == "unsealed" && kube.HasCondition(&pod, corev1.PodReady) {
		return false
	}
	nodes, err := w.vault.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + pod.Spec.NodeName})
	if err != nil {
		return false
	}
	if !slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName && kube.NodeReady(&n) }) {
		return true
	}
	if !duringFault || seal.Value != "unreachable" || time.Since(seal.At) < silentFor || w.kubeletResponds(ctx, pod) {
		return false
	}
	w.readSeals()
	return w.seals[pod.Name].Value == "unreachable" && !w.effects.excuse(pod).nodeLoss
}

// kubeletResponds requests an empty part of the pod's log, which the API server gets from the kubelet.
func (w *podWatch) kubeletResponds(ctx context.Context, pod corev1.Pod) bool {
	limited, cancel := context.WithTimeout(ctx, kubeletTimeout)
	defer cancel()
	options := &corev1.PodLogOptions{Container: w.vault.Container, TailLines: new(int64(0))}
	err := w.vault.Client.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, options).Do(limited).Error()
	silent := errors.Is(err, context.DeadlineExceeded) || apierrors.IsInternalError(err)
	return !silent || ctx.Err() != nil
}
