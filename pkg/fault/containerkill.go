package fault

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// restartTimeout covers the kubelet's backoff for a container that was killed three times in a row.
const restartTimeout = time.Minute

// ContainerKill kills any one container of a pod. Its witness is the replacement container that the
// kubelet starts. ProcessKill differs in that it kills only Vault's container, and its witness is the
// container's exit.
type ContainerKill struct {
	Env *Env
	Pod string
	// Container is the name of the container in the pod.
	Container string
}

// Kind returns "container-kill".
func (f *ContainerKill) Kind() string { return "container-kill" }

// Target returns the pod and container names.
func (f *ContainerKill) Target() string { return f.Pod + "/" + f.Container }

// Terminates reports whether p is Pod and Container is Vault's container.
func (f *ContainerKill) Terminates(p corev1.Pod) bool {
	return p.Name == f.Pod && (f.Env == nil || f.Container == f.Env.Container)
}

// Inject creates a PodChaos that kills the container once.
func (f *ContainerKill) Inject(ctx context.Context) (Injected, error) {
	before, err := f.Env.killable(ctx, f.Pod, f.Container)
	if err != nil {
		return nil, err
	}
	created, err := f.Env.create(ctx, f.Env.sigkill("end", f.Pod, f.Container))
	if err != nil {
		return nil, err
	}
	return f.Env.restarting(f.Pod, before, created), nil
}

// restarting returns the Injected whose witness is a replacement for the container before. object may be nil.
func (e *Env) restarting(name string, before corev1.ContainerStatus, object *chaosObject) Injected {
	observe := func(ctx context.Context) (string, bool, error) {
		pod, err := e.Client.CoreV1().Pods(e.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return "", false, err
		}
		now, _ := kube.ContainerStatus(pod, before.Name)
		evidence, renewed := renewed(before, now)
		return evidence, renewed, nil
	}
	return &signaled{object: object, where: "in pod " + name + " ", observe: observe, patience: restartTimeout}
}

// signaled is a container that got a signal which ends it.
type signaled struct {
	object   *chaosObject // nil if the signal was sent from inside the container
	where    string       // as in witnessPoll
	observe  observer
	patience time.Duration
}

// Patience covers the kubelet's back-off, if the witness is the next container.
func (s *signaled) Patience() time.Duration { return s.patience }

// Witness waits for the kubelet's record. On a timeout, it appends the diagnostics of Chaos Mesh to the error.
func (s *signaled) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{where: s.where}
	if s.object != nil {
		poll.diagnostics = s.object.diagnostics
	}
	return poll.await(ctx, s.observe)
}

// Recover only deletes the Chaos Mesh object: the kubelet restarts the container.
func (s *signaled) Recover(ctx context.Context) error {
	if s.object == nil {
		return nil
	}
	return s.object.Recover(ctx)
}

// renewed reports whether a newer container than before is running. It compares only times from the node's clock,
// which may differ from the local one.
func renewed(before, now corev1.ContainerStatus) (evidence string, ok bool) {
	switch {
	case now.ContainerID == "" || now.State.Running == nil:
		return fmt.Sprintf("no container %s is running in place of %s", before.Name, shortID(before.ContainerID)), false
	case now.ContainerID == before.ContainerID:
		return fmt.Sprintf("container %s is still %s", before.Name, shortID(before.ContainerID)), false
	case now.State.Running.StartedAt.Before(&before.State.Running.StartedAt):
		return fmt.Sprintf("container %s has been %s since %s, which is before the original container started",
			before.Name, shortID(now.ContainerID), now.State.Running.StartedAt.UTC().Format(time.RFC3339)), false
	}
	return fmt.Sprintf("the kubelet has been running container %s as %s since %s, previously %s", before.Name, shortID(now.ContainerID),
		now.State.Running.StartedAt.UTC().Format(time.RFC3339), shortID(before.ContainerID)), true
}
