package fault

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// restartMargin is how long after a fault's duration and its pod's grace period the restart may begin. It covers the
// detection of a failed node, and clock skew.
const restartMargin = time.Minute

// restart records that a fault is about to stop Vault in a pod. It is the proof that the next container is sealed
// because of the run.
type restart struct {
	Pod     string    `json:"pod"`
	UID     types.UID `json:"uid"`
	Created time.Time `json:"created"`
	// Container is the ID of the container that the fault stops or, if Started is set, of its successor.
	Container string `json:"container"`
	Started   bool   `json:"started,omitempty"`
	// Deleted means that the fault deletes the pod.
	Deleted bool `json:"deleted,omitempty"`
	// Possible means that the fault does not kill the container, but can make it exit.
	Possible bool `json:"possible,omitempty"`
	// Existing lists the pods of a Deployment, because the replacement has another name.
	Existing []types.UID `json:"existing,omitempty"`
	// Until is the latest time at which the fault can cause the restart.
	Until time.Time `json:"until"`

	declared bool // Deleted is only assumed, until the fault records what it does
	repeats  bool // the replacement may be deleted too
}

// RecordDeletion records that the run may delete the Vault pods that selects accepts, so that an [Unsealer] unseals
// their replacements, and the deletion does not stop the run. The faults of this package and package trial call it.
func (e *Env) RecordDeletion(ctx context.Context, selects func(corev1.Pod) bool) error {
	return e.recordRestarts(ctx, selects, restart{Deleted: true, declared: true}, 0)
}

// RecordAnyDeletions is like [Env.RecordDeletion] for a caller that may delete any Vault pod, also repeatedly, until
// it calls done or the timeout expires.
func (e *Env) RecordAnyDeletions(ctx context.Context, timeout time.Duration) (done func() error, err error) {
	if e == nil || e.unsealer == nil {
		return func() error { return nil }, nil
	}
	u, deadline := e.unsealer, time.Now().Add(timeout)
	done = func() error {
		u.mu.Lock()
		defer u.mu.Unlock()
		unused := max(0, time.Until(deadline))
		for i := range u.restarts {
			if r := &u.restarts[i]; r.repeats { // it is kept, because the last deletion may still be in progress
				r.repeats, r.declared, r.Until = false, true, r.Until.Add(-unused)
			}
		}
		return u.save()
	}
	return done, e.recordRestarts(ctx, func(corev1.Pod) bool { return true }, restart{Deleted: true, repeats: true}, timeout)
}

// recordDeletion is RecordDeletion for a fault that deletes or evicts pods within a duration.
func (e *Env) recordDeletion(ctx context.Context, within time.Duration, pods ...string) error {
	return e.recordRestarts(ctx, podsNamed(pods), restart{Deleted: true}, within)
}

// recordKill records that Vault's container is about to be killed or, with a duration, that it may exit within that
// time, for example because its liveness probe fails.
func (e *Env) recordKill(ctx context.Context, within time.Duration, pods ...string) error {
	return e.recordRestarts(ctx, podsNamed(pods), restart{Possible: within > 0}, within)
}

// recordChaos calls recordKill for the pods in which a Chaos Mesh object can stop Vault.
func (e *Env) recordChaos(ctx context.Context, object metav1.Object) error {
	switch o := object.(type) {
	case *v1alpha1.PodChaos:
		if slices.Contains(o.Spec.ContainerNames, e.Container) {
			return e.recordKill(ctx, 0, o.Spec.Selector.Pods[e.Namespace]...)
		}
	case *v1alpha1.NetworkChaos:
		lifetime, err := o.Spec.GetDuration()
		if err == nil && lifetime != nil {
			return e.recordKill(ctx, *lifetime, o.Spec.Selector.Pods[e.Namespace]...)
		}
	}
	return nil
}

func podsNamed(names []string) func(corev1.Pod) bool {
	return func(pod corev1.Pod) bool { return slices.Contains(names, pod.Name) }
}

func (e *Env) recordRestarts(ctx context.Context, selects func(corev1.Pod) bool, kind restart, within time.Duration) error {
	if e != nil && e.OnRestart != nil && !kind.repeats {
		e.OnRestart(selects, kind.Deleted)
	}
	if e == nil || e.unsealer == nil {
		return nil
	}
	u := e.unsealer
	pods, err := u.vault.Pods(ctx)
	if err != nil {
		return fmt.Errorf("recording which pods to unseal after the fault: %w", err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := range pods {
		pod := &pods[i]
		status, _ := kube.ContainerStatus(pod, e.Container)
		u.restarts = slices.DeleteFunc(u.restarts, func(r restart) bool { // the fault did not stop Vault
			unchanged := r.Container == status.ContainerID && status.State.Running != nil && pod.DeletionTimestamp == nil
			return unchanged && !r.Started && time.Now().After(r.Until)
		})
		if !selects(*pod) {
			continue
		}
		r := kind
		r.Pod, r.UID, r.Created, r.Container = pod.Name, pod.UID, pod.CreationTimestamp.Time, status.ContainerID
		r.Until = time.Now().Add(within + gracePeriod(pod) + restartMargin)
		if u.vault.Deployment != "" {
			for _, p := range pods {
				r.Existing = append(r.Existing, p.UID)
			}
		}
		u.add(ctx, pod, r)
	}
	return u.save()
}

// add adds a record. It adds none if an operator has sealed the pod, because the restart would
// undo that.
func (u *Unsealer) add(ctx context.Context, pod *corev1.Pod, r restart) {
	// A fault that follows its declaration is not delayed by a second request.
	checked := slices.ContainsFunc(u.restarts, func(old restart) bool { return old.declared && old.UID == r.UID && !r.declared })
	sealedByOperator := !checked && u.isSealed(ctx, pod) && owned.IsKept(u.prove(ctx, pod))
	u.managed[pod.UID] = !sealedByOperator
	u.restarts = slices.DeleteFunc(u.restarts, func(old restart) bool {
		superseded := old.declared || old.Container == r.Container && !old.Started && old.Possible && !old.Until.After(r.Until)
		return old.UID == r.UID && (superseded || sealedByOperator)
	})
	if !sealedByOperator {
		u.restarts = append(u.restarts, r)
	}
}

// settle drops the records that led to a pod's container. It keeps those of faults that may still stop it or its pod.
func (u *Unsealer) settle(pod *corev1.Pod, container string) {
	u.managed[pod.UID] = true
	for i := range u.restarts {
		if r := &u.restarts[i]; r.repeats && (r.UID == pod.UID || r.precedes(pod)) {
			r.follow(pod, container)
		}
	}
	matched := false // each pod of a Deployment replaces only one other
	u.restarts = slices.DeleteFunc(u.restarts, func(r restart) bool {
		switch {
		case r.UID == pod.UID:
			evicting := r.Deleted && !r.declared
			return r.Started || r.Container != container && !evicting
		case !r.precedes(pod):
			return false
		case len(r.Existing) == 0:
			return true
		}
		first := r.Deleted && !matched
		matched = matched || first
		return first
	})
	for i, r := range u.restarts {
		if r.precedes(pod) {
			u.restarts[i].Existing = append(r.Existing, pod.UID)
		}
	}
}

// follow moves the record to a pod's current container.
func (r *restart) follow(pod *corev1.Pod, container string) {
	if len(r.Existing) > 0 && r.precedes(pod) {
		r.Existing = append(r.Existing, pod.UID)
	}
	r.Pod, r.UID, r.Created, r.Container = pod.Name, pod.UID, pod.CreationTimestamp.Time, container
}

// precedes reports whether pod has taken the place of the recorded pod.
func (r restart) precedes(pod *corev1.Pod) bool {
	if len(r.Existing) > 0 {
		return !slices.Contains(r.Existing, pod.UID)
	}
	return pod.Name == r.Pod && pod.UID != r.UID
}

// caused reports whether the recorded fault explains why a pod's container has started.
func (u *Unsealer) caused(ctx context.Context, r restart, pod *corev1.Pod, status corev1.ContainerStatus) bool {
	downSinceFault := !r.Possible && u.downBy(pod, r.Until) // also if the container has restarted again since
	if pod.UID == r.UID {
		if status.ContainerID == r.Container {
			return r.Started
		}
		last := status.LastTerminationState.Terminated
		return downSinceFault || !r.Started && last != nil && last.ContainerID == r.Container && !last.FinishedAt.After(r.Until)
	}
	if !r.precedes(pod) || !r.repeats && u.replacedAgain(ctx, r, pod) {
		return false
	}
	if u.live() {
		return r.Deleted
	}
	// A StatefulSet may create a pod only when the previous one is unsealed, and undoing a fault can replace a pod.
	if !u.beforeRecovery[pod.UID] {
		return true
	}
	return r.Deleted && !pod.CreationTimestamp.After(r.Until) && (status.RestartCount == 0 || downSinceFault)
}

// replacedAgain reports whether the events show another pod between the recorded one and this one, which an operator
// has deleted. Events expire, so their absence proves nothing.
func (u *Unsealer) replacedAgain(ctx context.Context, r restart, pod *corev1.Pod) bool {
	events, err := u.env.Client.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{
		FieldSelector: "reason=Scheduled,involvedObject.name=" + pod.Name,
	})
	return err == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
		other := e.InvolvedObject.Name == pod.Name && e.InvolvedObject.UID != r.UID && e.InvolvedObject.UID != pod.UID
		return other && e.CreationTimestamp.After(r.Created)
	})
}

// downBy reports whether a pod's readiness proves that it has not been unsealed since a time. It proves nothing if the
// probe may also fail on an unsealed standby.
func (u *Unsealer) downBy(pod *corev1.Pod, since time.Time) bool {
	if u.vault.ReadinessOfStandby(pod) != podspec.StandbyReady {
		return false
	}
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue && !c.LastTransitionTime.After(since)
	})
}
