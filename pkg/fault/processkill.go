package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// sigkillExit is the exit code of a container whose process got SIGKILL: 128+9.
const sigkillExit = 137

// ProcessKill sends SIGKILL to the Vault process of a pod: no step-down, no
// release of the lock, and the pod object stays.
type ProcessKill struct {
	Env *Env
	Pod string
}

// Kind returns "process-kill".
func (f *ProcessKill) Kind() string { return "process-kill" }

// Target returns the pod name.
func (f *ProcessKill) Target() string { return f.Pod }

func (f *ProcessKill) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

// Inject creates a PodChaos that kills the container once. Without Chaos Mesh, it kills the process from
// inside the container.
func (f *ProcessKill) Inject(ctx context.Context) (Injected, error) {
	before, err := f.Env.killable(ctx, f.Pod, f.Env.Container)
	if errors.Is(err, errNoDaemon) {
		return f.killInside(ctx, before, err)
	}
	if err != nil {
		return nil, err
	}
	created, err := f.Env.create(ctx, f.Env.sigkill("kill", f.Pod, f.Env.Container))
	if err != nil {
		return nil, err
	}
	return &signaled{object: created, observe: f.observeKill(before)}, nil
}

// observeKill observes whether the kubelet has recorded that the container before ended by SIGKILL.
func (f *ProcessKill) observeKill(before corev1.ContainerStatus) observer {
	return func(ctx context.Context) (string, bool, error) {
		status, err := f.Env.vaultStatus(ctx, f.Pod)
		evidence, killed := killedBySignal(before.ContainerID, status)
		return evidence, killed, err
	}
}

// killedBySignal reports whether the container with the ID before exited with code 137. It ignores the exit time, which
// comes from the node's clock.
func killedBySignal(before string, now corev1.ContainerStatus) (evidence string, ok bool) {
	ended := cmp.Or(now.State.Terminated, now.LastTerminationState.Terminated)
	switch {
	case ended == nil:
		return fmt.Sprintf("container %s has not exited", shortID(before)), false
	case ended.ContainerID != before:
		return fmt.Sprintf("the last container to exit was %s, not %s", shortID(ended.ContainerID), shortID(before)), false
	case ended.ExitCode != sigkillExit:
		return fmt.Sprintf("container %s exited with code %d, not %d", shortID(before), ended.ExitCode, sigkillExit), false
	case now.ContainerID == before && now.State.Running != nil:
		return fmt.Sprintf("container %s is still running", shortID(before)), false
	}
	return fmt.Sprintf("the kubelet recorded exit code %d of container %s at %s", ended.ExitCode, shortID(before),
		ended.FinishedAt.UTC().Format(time.RFC3339)), true
}

// killable returns a container's status before it is killed, or ErrUnavailable if it cannot be killed.
func (e *Env) killable(ctx context.Context, name, container string) (corev1.ContainerStatus, error) {
	pod, err := e.readPod(ctx, name, "before killing its process")
	if err != nil {
		return corev1.ContainerStatus{}, err
	}
	before, err := e.stoppable(ctx, pod, container)
	if err != nil {
		return before, err
	}
	return before, e.ChaosMeshOn(ctx, pod.Spec.NodeName)
}

// stoppable returns a container's status, and ErrUnavailable unless the container is running and may be restarted.
func (e *Env) stoppable(ctx context.Context, pod *corev1.Pod, container string) (corev1.ContainerStatus, error) {
	status, _ := kube.ContainerStatus(pod, container)
	if status.State.Running == nil {
		return status, fmt.Errorf("%w: container %s of pod %s is not running", ErrUnavailable, container, pod.Name)
	}
	if container != e.Container {
		return status, nil
	}
	return status, e.checkContainerRestart(ctx, pod)
}

// sigkill returns a PodChaos that kills a container once. verb becomes part of the object's name.
func (e *Env) sigkill(verb, pod, container string) *v1alpha1.PodChaos {
	return &v1alpha1.PodChaos{
		ObjectMeta: e.objectMeta(verb, pod),
		Spec: v1alpha1.PodChaosSpec{
			Action: v1alpha1.ContainerKillAction,
			ContainerSelector: v1alpha1.ContainerSelector{
				PodSelector:    podSelector(e.Namespace, []string{pod}),
				ContainerNames: []string{container},
			},
		},
	}
}
