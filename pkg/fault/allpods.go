package fault

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// AllPodsDelete force-deletes several pods at once, so that none can transfer leadership to another.
type AllPodsDelete struct {
	Env  *Env
	Pods []string
}

// Kind returns "all-pods-delete".
func (f *AllPodsDelete) Kind() string { return "all-pods-delete" }

// Target returns the pod names.
func (f *AllPodsDelete) Target() string { return strings.Join(f.Pods, ", ") }

// Inject deletes the pods that currently have these names.
func (f *AllPodsDelete) Inject(ctx context.Context) (Injected, error) {
	pods := f.Env.Client.CoreV1().Pods(f.Env.Namespace)
	d := &allDeleted{fault: f, uids: map[string]types.UID{}, owners: map[string]types.UID{}}
	for _, name := range f.Pods {
		pod, err := pods.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("reading pod %s/%s before deleting it: %w", f.Env.Namespace, name, err)
		}
		d.uids[name] = pod.UID
		if owner := metav1.GetControllerOf(pod); owner != nil && owner.Kind == "ReplicaSet" {
			d.owners[name] = owner.UID
		}
	}
	if len(d.uids) == 0 {
		return nil, fmt.Errorf("%w: there is no pod to delete", ErrUnavailable)
	}
	for name, uid := range d.uids {
		err := pods.Delete(ctx, name, metav1.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &metav1.Preconditions{UID: &uid}})
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("deleting pod %s/%s: %w", f.Env.Namespace, name, err)
		}
	}
	return d, nil
}

type allDeleted struct {
	fault *AllPodsDelete
	uids  map[string]types.UID
	// owners has the ReplicaSet of each pod that has one. Its replacement gets another name.
	owners map[string]types.UID
}

// successor returns the replacement of the named pod, skipping the pods in taken.
func (d *allDeleted) successor(ctx context.Context, name string, taken map[types.UID]bool) (*corev1.Pod, error) {
	pods := d.fault.Env.Client.CoreV1().Pods(d.fault.Env.Namespace)
	owner, renamed := d.owners[name]
	if !renamed {
		return pods.Get(ctx, name, metav1.GetOptions{})
	}
	list, err := pods.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		pod := &list.Items[i]
		_, old := d.uids[pod.Name]
		if by := metav1.GetControllerOf(pod); by != nil && by.UID == owner && !old && !taken[pod.UID] && pod.Status.Phase == corev1.PodRunning {
			return pod, nil
		}
	}
	return nil, fmt.Errorf("no replacement of pod %s is running yet", name)
}

// Patience returns the time that the replacements may take to be scheduled and started.
func (d *allDeleted) Patience() time.Duration { return successorTimeout }

// Witness waits until every pod has a replacement with a running container. A force-deleted pod disappears from the
// API server before it is stopped, so its absence proves nothing.
func (d *allDeleted) Witness(ctx context.Context) (Witness, error) {
	return witnessPoll{}.await(ctx, func(ctx context.Context) (string, bool, error) {
		var started []string
		taken := map[types.UID]bool{}
		for _, name := range d.fault.Pods {
			pod, err := d.successor(ctx, name, taken)
			if err != nil {
				return "", false, err
			}
			evidence, ok := replacementRunning(pod, d.uids[name], d.fault.Env.Container)
			if !ok {
				return evidence, false, nil
			}
			started, taken[pod.UID] = append(started, evidence), true
		}
		return strings.Join(started, "; "), true, nil
	})
}

// replacementRunning reports whether pod has a UID other than old and a running container. It ignores the start time,
// which comes from the node's clock.
func replacementRunning(pod *corev1.Pod, old types.UID, container string) (evidence string, ok bool) {
	if evidence, gone := replaced(pod.Name, old, pod.UID); !gone {
		return evidence, false
	}
	status, ok := containerStatus(pod, container)
	if !ok || status.State.Running == nil {
		return fmt.Sprintf("container %s of the new pod %s is not running yet", container, pod.Name), false
	}
	return fmt.Sprintf("pod %s with UID %s was replaced, and the new container %s has been running since %s", pod.Name, old, container,
		status.State.Running.StartedAt.UTC().Format(time.RFC3339)), true
}

// Recover has nothing to undo: the StatefulSet replaces the pods.
func (d *allDeleted) Recover(context.Context) error { return nil }
