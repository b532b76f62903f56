package fault

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// ProcessEnd terminates Vault in a pod with SIGTERM. Its witness is the replacement container that the
// kubelet starts. The pod remains, as after a crash, but unlike with ProcessKill nothing is lost.
type ProcessEnd struct {
	Env *Env
	Pod string
}

// Kind returns "process-end".
func (f *ProcessEnd) Kind() string { return "process-end" }

// Target returns the pod name.
func (f *ProcessEnd) Target() string { return f.Pod }

func (f *ProcessEnd) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

// Inject sends the signal from inside the container. If that is not possible, Chaos Mesh kills the
// container.
func (f *ProcessEnd) Inject(ctx context.Context) (Injected, error) {
	pod, err := f.Env.readPod(ctx, f.Pod, "before terminating its process")
	if err != nil {
		return nil, err
	}
	before, err := f.Env.stoppable(ctx, pod, f.Env.Container)
	if err != nil {
		return nil, err
	}
	processes, why := f.Env.vaultInside(ctx, pod)
	if why != nil {
		killed, err := (&ContainerKill{Env: f.Env, Pod: f.Pod, Container: f.Env.Container}).Inject(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, why)
		}
		return killed, nil
	}
	if err := f.Env.recordKill(ctx, 0, f.Pod); err != nil {
		return nil, err
	}
	f.Env.signal(ctx, f.Pod, "TERM", processes)
	return f.Env.restarting(f.Pod, before, nil), nil
}
