package fault

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// HoldAnnotation on a Vault pod stops its sidecar from unsealing it. The value is the reason.
const HoldAnnotation = "vaultproof.dev/hold"

// KindHold is the journal kind of a hold annotation that must be removed from a pod.
const KindHold = "Hold"

var _ = registerUndo(KindHold, func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	return releaseHold(ctx, r.client, ref, r.ofDeadRun)
})

func checkNoHold(pod *corev1.Pod) error {
	if held, ok := pod.Annotations[HoldAnnotation]; ok {
		return fmt.Errorf("%w: pod %s already has a hold (%s: %s)", ErrUnavailable, pod.Name, HoldAnnotation, held)
	}
	return nil
}

// hold sets this run's hold on a pod. It never overwrites that of an operator, which the run would later remove.
func (e *Env) hold(ctx context.Context, name string) error {
	pods := e.Client.CoreV1().Pods(e.Namespace)
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		pod, err := pods.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if err := checkNoHold(pod); err != nil {
			return err
		}
		annotations, _ := json.Marshal(HoldAnnotations(e.RunID)) // they are only strings
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":%s}}`, pod.ResourceVersion, annotations)
		_, err = pods.Patch(ctx, name, types.MergePatchType, patch, asVaultproof)
		return err
	})
}

// HoldAnnotations returns the annotations of a run's hold, which expires after a minute without [RenewHold].
func HoldAnnotations(run string) map[string]string {
	return map[string]string{HoldAnnotation: runAnnotation(run), heartbeatAnnotation: heartbeat(run)}
}

// RenewHold keeps a run's hold on a pod from expiring until stop is called, even after ctx has ended.
func RenewHold(ctx context.Context, client kubernetes.Interface, ref Ref, run string) (stop func()) {
	return startHeartbeat(ctx, func(ctx context.Context) error {
		patch := heartbeatPatch(run, HoldAnnotation, runAnnotation(run))
		_, err := client.CoreV1().Pods(ref.Namespace).Patch(ctx, ref.Name, types.JSONPatchType, patch, asVaultproof)
		return err
	})
}

// lastSidecarWithoutExpiry is the last release of the sidecar that ignores the heartbeat of a hold.
var lastSidecarWithoutExpiry = version.MajorMinor(0, 9)

// CheckHoldExpiry returns an error unless the image tag of each pod's sidecar container shows that it ends the hold of
// a killed run. Without a sidecar, a hold has no effect.
func CheckHoldExpiry(sidecar string, pods ...corev1.Pod) error {
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if c.Name != sidecar {
				continue
			}
			image, _, _ := strings.Cut(c.Image, "@")
			_, tag, _ := strings.CutLast(image, ":")
			release, err := version.ParseGeneric(tag)
			if err != nil || !release.GreaterThan(lastSidecarWithoutExpiry) {
				return fmt.Errorf("only a sidecar newer than v%s ends the hold of a killed run, and pod %s has %s",
					lastSidecarWithoutExpiry, pod.Name, c.Image)
			}
		}
	}
	return nil
}

// ReleaseHold undoes a journal entry of KindHold. It does not remove a hold that an operator set.
func ReleaseHold(ctx context.Context, client kubernetes.Interface, ref Ref) error {
	_, err := releaseHold(ctx, client, ref, ofRun)
	return owned.Warn(err)
}

// releaseHold removes a hold that ours accepts, and reports whether there was one.
func releaseHold(ctx context.Context, client kubernetes.Interface, ref Ref, ours annotationFilter) (undone bool, err error) {
	undone, err = kube.Restore(ctx, client.CoreV1().Pods(ref.Namespace), ref.Name, kube.FieldChange[*corev1.Pod]{
		Field: []string{"metadata", "annotations", HoldAnnotation}, Marks: []string{heartbeatAnnotation},
		State: func(pod *corev1.Pod) kube.FieldState {
			renewed, _, _ := strings.CutLast(pod.Annotations[heartbeatAnnotation], heartbeatSeparator)
			switch hold, held := pod.Annotations[HoldAnnotation]; {
			case ours(ctx, hold):
				return kube.Signed
			case held && !ofRun(ctx, hold):
				return kube.Edited
			case !held && ours(ctx, renewed):
				return kube.Reverted
			}
			return kube.NotOurs
		},
		Undo: func(pod *corev1.Pod) { delete(pod.Annotations, HoldAnnotation) },
		Command: func(*corev1.Pod) string {
			return kubectl(ref.Namespace, "annotate", "pod", ref.Name, HoldAnnotation+"-")
		},
	})
	if err != nil {
		return false, fmt.Errorf("removing the hold of pod %s/%s: %w", ref.Namespace, ref.Name, err)
	}
	return undone, nil
}
