package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// AllPodsDelete crashes Vault in several pods at once and replaces the pods. No Vault can shut down or transfer
// leadership, and none starts before all have stopped.
//
// The crash requires exec in the Chaos Mesh daemons, or in a Vault container whose first process is not Vault. Without
// either, the pod is only deleted, as fast as is safe for its storage, and the witness reports that.
type AllPodsDelete struct {
	Env  *Env
	Pods []string
	// OnFallback, if set, is called by Inject if a pod could not be crashed, with what was done instead and why.
	OnFallback func(description string)
}

// Kind returns "all-pods-delete".
func (f *AllPodsDelete) Kind() string { return "all-pods-delete" }

// Target returns the pod names.
func (f *AllPodsDelete) Target() string { return strings.Join(f.Pods, ", ") }

// Terminates reports whether p is one of Pods.
func (f *AllPodsDelete) Terminates(p corev1.Pod) bool { return slices.Contains(f.Pods, p.Name) }

// Inject crashes and deletes the pods that currently have these names.
func (f *AllPodsDelete) Inject(ctx context.Context) (Injected, error) {
	if len(f.Pods) == 0 {
		return nil, fmt.Errorf("%w: there is no pod to delete", ErrUnavailable)
	}
	d := &allDeleted{env: f.Env}
	var pods []corev1.Pod
	for _, name := range f.Pods {
		pod, err := f.Env.readPod(ctx, name, "before deleting it")
		if err != nil {
			return nil, err
		}
		d.crashes = append(d.crashes, &podCrash{env: f.Env, pod: pod})
		pods = append(pods, *pod)
	}
	permit, err := f.Env.Decide(ctx, Disruption{Pods: pods})
	if err != nil {
		return nil, unavailable(err)
	}
	if err := f.Env.recordDeletion(ctx, 0, f.Pods...); err != nil {
		return nil, err
	}
	start := time.Now()
	var group sync.WaitGroup
	for _, c := range d.crashes {
		group.Go(func() { c.freeze(ctx) })
	}
	group.Wait()
	d.summary = fmt.Sprintf("crash: Vault was frozen in each pod within %s, and then killed with SIGKILL",
		time.Since(start).Round(time.Millisecond))
	if err := d.finish(ctx, permit); err != nil {
		return nil, err
	}
	if fallback := d.fallback(); fallback != "" {
		d.summary = fallback
		if f.OnFallback != nil {
			f.OnFallback(fallback)
		}
	}
	return d, nil
}

type allDeleted struct {
	env     *Env
	crashes []*podCrash
	summary string // whether the fault was a crash
}

// finish deletes and kills all pods concurrently.
func (d *allDeleted) finish(ctx context.Context, permit Permit) error {
	errs := make([]error, len(d.crashes))
	var group sync.WaitGroup
	for i, c := range d.crashes {
		group.Go(func() { errs[i] = c.finish(ctx, permit) })
	}
	group.Wait()
	err := errors.Join(errs...)
	mayHaveChanged := slices.ContainsFunc(errs, func(podErr error) bool { return !errors.Is(podErr, ErrUnavailable) })
	if errors.Is(err, ErrUnavailable) && mayHaveChanged {
		return errors.New(err.Error()) // ErrUnavailable would wrongly claim that nothing was changed
	}
	return err
}

// fallback describes the pods that did not crash. It returns "" if all did.
func (d *allDeleted) fallback() string {
	var instead []string
	var cause error
	for _, c := range d.crashes {
		if c.notFrozen != nil {
			instead = append(instead, c.fallback())
			cause = c.notFrozen
		}
	}
	if cause == nil {
		return ""
	}
	return fmt.Sprintf("not a crash: %s, so Vault got SIGTERM and could shut down cleanly (%v)", strings.Join(instead, ", "), cause)
}

// successor returns the replacement of a pod, skipping the pods in taken. A ReplicaSet gives it another name.
func (d *allDeleted) successor(ctx context.Context, old *corev1.Pod, taken map[types.UID]bool) (*corev1.Pod, error) {
	pods := d.env.Client.CoreV1().Pods(d.env.Namespace)
	owner := metav1.GetControllerOf(old)
	if owner == nil || owner.Kind != "ReplicaSet" {
		return pods.Get(ctx, old.Name, metav1.GetOptions{})
	}
	list, err := pods.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		pod := &list.Items[i]
		if by := metav1.GetControllerOf(pod); by != nil && by.UID == owner.UID && !taken[pod.UID] && pod.Status.Phase == corev1.PodRunning {
			return pod, nil
		}
	}
	return nil, fmt.Errorf("no replacement of pod %s is running yet", old.Name)
}

// Patience returns the time that the replacements may take to be scheduled and started.
func (d *allDeleted) Patience() time.Duration { return successorTimeout }

// Witness waits until the old processes have ended, and every pod has a replacement with a running container.
func (d *allDeleted) Witness(ctx context.Context) (Witness, error) {
	return witnessPoll{}.await(ctx, func(ctx context.Context) (string, bool, error) {
		seen := []string{d.summary}
		taken := map[types.UID]bool{}
		for _, c := range d.crashes {
			evidence, err := c.observeEnd(ctx)
			if err != nil {
				return "", false, err
			}
			seen = append(seen, evidence)
			taken[c.pod.UID] = true
		}
		for _, c := range d.crashes {
			pod, err := d.successor(ctx, c.pod, taken)
			if err != nil {
				return "", false, err
			}
			evidence, ok := replacementRunning(pod, c.pod.UID, d.env.Container)
			if !ok {
				return evidence, false, nil
			}
			seen = append(seen, evidence)
			taken[pod.UID] = true
		}
		return strings.Join(seen, "; "), true, nil
	})
}

// replacementRunning reports whether pod has a UID other than old and a running container. It ignores the start time,
// which comes from the node's clock.
func replacementRunning(pod *corev1.Pod, old types.UID, container string) (evidence string, ok bool) {
	if evidence, gone := replaced(pod.Name, old, pod.UID); !gone {
		return evidence, false
	}
	status, ok := kube.ContainerStatus(pod, container)
	if !ok || status.State.Running == nil {
		return fmt.Sprintf("container %s of the new pod %s is not running yet", container, pod.Name), false
	}
	return fmt.Sprintf("pod %s with UID %s was replaced, and the new container %s has been running since %s", pod.Name, old, container,
		status.State.Running.StartedAt.UTC().Format(time.RFC3339)), true
}

// Recover has nothing to undo: the StatefulSet replaces the pods.
func (d *allDeleted) Recover(context.Context) error { return nil }
