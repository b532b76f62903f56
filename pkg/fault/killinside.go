package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// vaultProcesses prints the IDs of the processes named vault, or bao for OpenBao. It uses only shell builtins, because
// an image may have little more than a shell.
const vaultProcesses = `
for file in /proc/[0-9]*/comm; do
  read -r name <"$file" || continue
  case $name in vault|bao) pid=${file#/proc/}; echo "${pid%/comm}" ;; esac
done 2>/dev/null
true`

// killInside sends SIGKILL from inside the container, for clusters without Chaos Mesh. The kernel protects PID 1 from
// that, but the common images start Vault under a shell or an init process.
func (f *ProcessKill) killInside(ctx context.Context, before corev1.ContainerStatus, why error) (Injected, error) {
	pod, err := f.Env.readPod(ctx, f.Pod, "before killing its process")
	if err != nil {
		return nil, fmt.Errorf("%w; %w", why, err)
	}
	processes, err := f.Env.killableInside(ctx, pod)
	if err != nil {
		return nil, fmt.Errorf("%w; %w", why, err)
	}
	if err := f.Env.recordKill(ctx, 0, f.Pod); err != nil {
		return nil, err
	}
	f.Env.signal(ctx, f.Pod, "KILL", processes)
	return &signaled{observe: f.observeKill(before)}, nil
}

// killableInside is vaultInside for SIGKILL and SIGSTOP, which PID 1 does not receive from its own container.
func (e *Env) killableInside(ctx context.Context, pod *corev1.Pod) ([]string, error) {
	processes, err := e.vaultInside(ctx, pod)
	if slices.Contains(processes, "1") {
		return nil, fmt.Errorf("Vault is PID 1 in container %s, which cannot be killed from inside the container", e.Container)
	}
	return processes, err
}

// vaultInside returns the IDs of Vault's processes as seen inside its container.
func (e *Env) vaultInside(ctx context.Context, pod *corev1.Pod) ([]string, error) {
	output, err := e.exec(ctx, e.inVault(pod.Name, "sh", "-c", vaultProcesses))
	if err != nil {
		return nil, fmt.Errorf("cannot kill Vault from inside its container either: %w", err)
	}
	processes := strings.Fields(output)
	if len(processes) == 0 {
		return nil, fmt.Errorf("no process named vault or bao found in container %s", e.Container)
	}
	if shared := pod.Spec.ShareProcessNamespace; shared != nil && *shared && len(processes) > 1 {
		return nil, errors.New("cannot identify the container's Vault process: the pod shares its process namespace and runs several")
	}
	return processes, nil
}

// signal sends a signal to processes in Vault's container. The command dies with the container, so its result is
// ignored and the witness determines success.
func (e *Env) signal(ctx context.Context, pod, name string, processes []string) {
	_, _ = e.exec(ctx, e.inVault(pod, append([]string{"sh", "-c", `kill -` + name + ` "$@"`, "sh"}, processes...)...))
}

func (e *Env) inVault(pod string, args ...string) kube.Command {
	return kube.Command{Namespace: e.Namespace, Pod: pod, Container: e.Container, Args: args}
}
