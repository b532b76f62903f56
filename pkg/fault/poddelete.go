package fault

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// PodDelete deletes a pod with its own grace period, as an eviction or a
// rolling update does.
type PodDelete struct {
	Env *Env
	Pod string
	// Force deletes the pod without a grace period. The kubelet still sends SIGTERM, and the replacement can start
	// before Vault has exited. With Env.NoStorageLock, the pod is therefore crashed as by AllPodsDelete.
	Force bool
	// InTurn first waits until Vault has recovered from the previous step of a fault: see [Disruption].
	InTurn bool
}

// Kind returns "pod-delete" or "pod-delete-forced".
func (f *PodDelete) Kind() string {
	if f.Force {
		return "pod-delete-forced"
	}
	return "pod-delete"
}

// Target returns the pod name.
func (f *PodDelete) Target() string { return f.Pod }

func (f *PodDelete) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

// Inject deletes the pod that currently has this name, and never its replacement.
func (f *PodDelete) Inject(ctx context.Context) (Injected, error) {
	if f.Force && f.Env.NoStorageLock {
		return (&AllPodsDelete{Env: f.Env, Pods: []string{f.Pod}}).Inject(ctx)
	}
	pod, err := f.Env.readPod(ctx, f.Pod, "before deleting it")
	if err != nil {
		return nil, err
	}
	permit, err := f.Env.Decide(ctx, Disruption{Pods: []corev1.Pod{*pod}, InTurn: f.InTurn})
	if err != nil {
		return nil, unavailable(err)
	}
	d := &podDeleted{fault: f, uid: pod.UID, grace: gracePeriod(pod)}
	if err := f.Env.recordDeletion(ctx, 0, f.Pod); err != nil {
		return nil, err
	}
	if f.Env.wouldShareStorage(pod, d.grace) {
		if err := permit.stopThenDelete(ctx, pod); err != nil {
			return nil, err
		}
		d.suffix = stoppedFirst
		return d, nil
	}
	var options []kube.DeleteOption
	if f.Force {
		options = append(options, kube.GracePeriod(0))
	}
	if err := permit.Delete(ctx, pod, options...); err != nil {
		return nil, fmt.Errorf("deleting pod %s/%s: %w", f.Env.Namespace, f.Pod, err)
	}
	return d, nil
}

type podDeleted struct {
	fault  *PodDelete
	uid    types.UID
	grace  time.Duration
	suffix string // of the witness
}

// Patience covers the pod's grace period, which a hanging process uses in full, and the kubelet's cleanup. For a forced
// deletion, it covers scheduling and starting the replacement.
func (d *podDeleted) Patience() time.Duration {
	if d.fault.Force {
		return successorTimeout
	}
	return d.grace + kubeletCleanup
}

// Witness waits until no pod with the deleted UID exists. A force-deleted pod disappears from the API server before it
// is stopped, so in that case Witness waits until the replacement's container is running.
func (d *podDeleted) Witness(ctx context.Context) (Witness, error) {
	return witnessPoll{}.await(ctx, func(ctx context.Context) (string, bool, error) {
		pod, err := d.fault.Env.Client.CoreV1().Pods(d.fault.Env.Namespace).Get(ctx, d.fault.Pod, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			pod = &corev1.Pod{Name: d.fault.Pod} // not recreated yet
		} else if err != nil {
			return "", false, err
		}
		evidence, gone := replaced(d.fault.Pod, d.uid, pod.UID)
		if d.fault.Force {
			evidence, gone = replacementRunning(pod, d.uid, d.fault.Env.Container)
		}
		return evidence + d.suffix, gone, nil
	})
}

// replaced reports whether the deleted pod is gone. current is empty if no pod has its name.
func replaced(pod string, deleted, current types.UID) (evidence string, gone bool) {
	switch current {
	case deleted:
		return fmt.Sprintf("pod %s still has UID %s", pod, deleted), false
	case "":
		return fmt.Sprintf("pod %s with UID %s was deleted from the API server", pod, deleted), true
	default:
		return fmt.Sprintf("pod %s with UID %s was deleted, and its replacement has UID %s", pod, deleted, current), true
	}
}

// Recover has nothing to undo: the StatefulSet replaces the pod.
func (d *podDeleted) Recover(context.Context) error { return nil }
