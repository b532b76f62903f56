package fault

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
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
	pod, err := f.Env.Client.CoreV1().Pods(f.Env.Namespace).Get(ctx, f.Pod, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading pod %s/%s before terminating its process: %w", f.Env.Namespace, f.Pod, err)
	}
	before, ok := kube.ContainerStatus(pod, f.Env.Container)
	if !ok || before.State.Running == nil {
		return nil, fmt.Errorf("%w: container %s of pod %s is not running", ErrUnavailable, f.Env.Container, f.Pod)
	}
	if err := f.Env.checkContainerRestart(ctx, pod); err != nil {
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
	return &processEnded{fault: f, before: before}, nil
}

type processEnded struct {
	fault  *ProcessEnd
	before corev1.ContainerStatus
}

// Patience covers the kubelet's back-off.
func (*processEnded) Patience() time.Duration { return restartTimeout }

// Witness waits until the kubelet runs a replacement container.
func (e *processEnded) Witness(ctx context.Context) (Witness, error) {
	return e.fault.Env.awaitRestart(ctx, e.fault.Pod, e.before, nil)
}

// Recover has nothing to undo: the kubelet restarts the container.
func (*processEnded) Recover(context.Context) error { return nil }
