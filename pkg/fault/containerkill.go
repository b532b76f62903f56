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
	return &containerKilled{chaosObject: created, fault: f, before: before}, nil
}

type containerKilled struct {
	*chaosObject
	fault  *ContainerKill
	before corev1.ContainerStatus
}

// Patience covers the kubelet's back-off.
func (k *containerKilled) Patience() time.Duration { return restartTimeout }

// Witness waits until the kubelet runs a replacement container.
func (k *containerKilled) Witness(ctx context.Context) (Witness, error) {
	return k.env.awaitRestart(ctx, k.fault.Pod, k.before, k.diagnostics)
}

// awaitRestart waits until the kubelet runs a replacement for the container before. On a timeout, it appends the
// injector's diagnostics to the error.
func (e *Env) awaitRestart(
	ctx context.Context, name string, before corev1.ContainerStatus, diagnostics func(context.Context) string,
) (Witness, error) {
	return witnessPoll{where: "in pod " + name + " ", diagnostics: diagnostics}.await(ctx, func(ctx context.Context) (string, bool, error) {
		pod, err := e.Client.CoreV1().Pods(e.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return "", false, err
		}
		now, _ := kube.ContainerStatus(pod, before.Name)
		evidence, renewed := renewed(before, now)
		return evidence, renewed, nil
	})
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
