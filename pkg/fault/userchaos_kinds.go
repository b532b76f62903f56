package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// This file has the preconditions and the witness of each kind of a user's Chaos Mesh object.

// allObserved finds a witness once each observer has found its own.
func allObserved(observers []observer) observer {
	var seen []string
	return func(ctx context.Context) (string, bool, error) {
		for _, observe := range observers[len(seen):] {
			evidence, found, err := observe(ctx)
			if err != nil || !found {
				return evidence, false, err
			}
			seen = append(seen, evidence)
		}
		return strings.Join(seen, "; "), true, nil
	}
}

func (f *Chaos) preparePodChaos(ctx context.Context, spec *v1alpha1.PodChaosSpec) (observer, error) {
	var observers []observer
	for i := range f.pods {
		pod := &f.pods[i]
		if err := f.env.ChaosMeshOn(ctx, pod.Spec.NodeName); err != nil {
			return nil, err
		}
		if err := f.checkRestart(ctx, spec, pod); err != nil {
			return nil, err
		}
		if spec.Action == v1alpha1.PodKillAction {
			observers = append(observers, f.env.podGone(pod))
			continue
		}
		containers := []string{f.env.forPod(pod, "").Container}
		if spec.Action == v1alpha1.ContainerKillAction {
			containers = spec.ContainerNames
		}
		for _, name := range containers {
			before, found := kube.ContainerStatus(pod, name)
			if !found || before.State.Running == nil {
				return nil, fmt.Errorf("%w: pod %s has no running container %s", ErrUnavailable, pod.Name, name)
			}
			observers = append(observers, f.env.containerEnded(pod, before))
		}
	}
	var err error
	switch spec.Action {
	case v1alpha1.PodKillAction:
		err = f.env.recordDeletion(ctx, 0, f.vaultPods(f.pods)...)
	case v1alpha1.PodFailureAction:
		err = f.env.recordKill(ctx, f.Duration, f.vaultPods(f.pods)...)
	}
	return allObserved(observers), err
}

// checkRestart requires that a deleted pod returns, and applies the conditions of the built-in faults to a Vault pod.
func (f *Chaos) checkRestart(ctx context.Context, spec *v1alpha1.PodChaosSpec, pod *corev1.Pod) error {
	switch {
	case spec.Action == v1alpha1.PodKillAction && metav1.GetControllerOf(pod) == nil:
		return fmt.Errorf("%w: pod %s has no controller, so nothing would recreate it: use container-kill",
			ErrUnavailable, pod.Name)
	case !f.isVault(*pod) || !f.Terminates(*pod):
		return nil
	case spec.Action != v1alpha1.PodKillAction:
		return f.env.checkContainerRestart(ctx, pod)
	case f.env.wouldShareStorage(pod, time.Duration(spec.GracePeriod)*time.Second):
		return fmt.Errorf("%w: Vault's storage has no lock, and the replacement of pod %s could start before it has "+
			"stopped: use container-kill", ErrUnavailable, pod.Name)
	}
	return f.env.CheckReplacement(ctx, *pod)
}

func (e *Env) podGone(old *corev1.Pod) observer {
	return func(ctx context.Context) (string, bool, error) {
		pod, err := e.Client.CoreV1().Pods(old.Namespace).Get(ctx, old.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			pod = &corev1.Pod{}
		} else if err != nil {
			return "", false, err
		}
		evidence, gone := replaced(old.Name, old.UID, pod.UID)
		return evidence, gone, nil
	}
}

func (e *Env) containerEnded(old *corev1.Pod, before corev1.ContainerStatus) observer {
	return func(ctx context.Context) (string, bool, error) {
		pod, err := e.Client.CoreV1().Pods(old.Namespace).Get(ctx, old.Name, metav1.GetOptions{})
		if err != nil {
			return "", false, err
		}
		container := fmt.Sprintf("container %s (%s) of pod %s", before.Name, shortID(before.ContainerID), old.Name)
		now, _ := kube.ContainerStatus(pod, before.Name)
		if now.ContainerID == before.ContainerID && now.State.Running != nil {
			return container + " is still running", false, nil
		}
		return "the kubelet recorded that " + container + " has ended", true, nil
	}
}

// schedulerFor has the packet scheduler of each action of a NetworkChaos other than a partition.
var schedulerFor = map[v1alpha1.NetworkChaosAction]string{
	v1alpha1.NetemAction: schedulerDelay, v1alpha1.DelayAction: schedulerDelay, v1alpha1.LossAction: schedulerDelay,
	v1alpha1.DuplicateAction: schedulerDelay, v1alpha1.CorruptAction: schedulerDelay, v1alpha1.BandwidthAction: schedulerRate,
}

// prepareNetworkChaos treats the target's pods as the selected ones, because Chaos Mesh may change either side.
func (f *Chaos) prepareNetworkChaos(ctx context.Context, spec *v1alpha1.NetworkChaosSpec) (observer, error) {
	scheduler := schedulerFor[spec.Action]
	required := []string{scheduler}
	if spec.Target != nil || len(spec.ExternalTargets) > 0 {
		required = append(required, schedulerFilter)
	}
	var victims []*corev1.Pod
	for _, pod := range slices.Concat(f.pods, f.peers) {
		current, err := f.env.forPod(&pod, "").victims(ctx, []string{pod.Name})
		if err == nil && scheduler != "" {
			err = f.env.requireSchedulers(ctx, pod.Spec.NodeName, required...)
		}
		if err != nil {
			return nil, err
		}
		victims = append(victims, current...)
	}
	if scheduler == "" {
		return f.env.droppedPackets(victims, v1alpha1.Both), nil
	}
	return f.env.scheduledPackets(victims, scheduler, f.delay), nil
}

// The programs with which Chaos Mesh causes stress.
const stressCPU, stressMemory = "stress-ng", "memStress"

// programsScript prints the names of the processes in container $1.
const programsScript = `for pid in $(processes "$1"); do cat "/proc/$pid/comm" 2>/dev/null; done; true`

func stressPrograms(spec *v1alpha1.StressChaosSpec) (programs []string) {
	if spec.Stressors != nil && spec.Stressors.CPUStressor != nil {
		programs = append(programs, stressCPU)
	}
	if spec.Stressors != nil && spec.Stressors.MemoryStressor != nil {
		programs = append(programs, stressMemory)
	}
	return programs
}

func stressesMemory(spec *v1alpha1.StressChaosSpec) bool {
	return slices.Contains(stressPrograms(spec), stressMemory)
}

func (f *Chaos) prepareStressChaos(ctx context.Context, spec *v1alpha1.StressChaosSpec) (observer, error) {
	var observers []observer
	for i := range f.pods {
		pod := &f.pods[i]
		containers := spec.ContainerNames
		if len(containers) == 0 { // as in Chaos Mesh
			containers = []string{pod.Spec.Containers[0].Name}
		}
		for _, name := range containers {
			observe, err := f.prepareStress(ctx, spec, pod, name)
			if err != nil {
				return nil, err
			}
			observers = append(observers, observe)
		}
	}
	if !stressesMemory(spec) {
		return allObserved(observers), nil
	}
	return allObserved(observers), f.env.recordKill(ctx, f.Duration, f.vaultPods(f.pods)...)
}

func (f *Chaos) prepareStress(
	ctx context.Context, spec *v1alpha1.StressChaosSpec, pod *corev1.Pod, container string,
) (observer, error) {
	where, err := f.env.forPod(pod, container).findContainerOf(ctx, pod)
	if err != nil {
		return nil, err
	}
	limits := kube.Container(pod.Spec, container).Resources.Limits
	if stressesMemory(spec) && limits.Memory().IsZero() {
		return nil, fmt.Errorf("%w: container %s of pod %s has no memory limit, so the stress could exhaust the memory "+
			"of node %s: set a limit, or use only stressors.cpu", ErrUnavailable, container, pod.Name, where.node)
	}
	if f.isVault(*pod) && f.Terminates(*pod) {
		if err := f.env.checkContainerRestart(ctx, pod); err != nil {
			return nil, err
		}
	}
	programs := stressPrograms(spec)
	if err := f.env.requireTools(ctx, where.node, programs...); err != nil {
		return nil, err
	}
	before, _ := kube.ContainerStatus(pod, container)
	ended := f.env.containerEnded(pod, before)
	return func(ctx context.Context) (string, bool, error) {
		running, err := where.run(ctx, programsScript)
		for _, program := range programs {
			if err == nil && strings.Contains(running, program) {
				return fmt.Sprintf("%s runs in the cgroup of container %s of pod %s", program, container, pod.Name), true, nil
			}
		}
		if stressesMemory(spec) { // the kernel may have killed both already
			evidence, found, _ := ended(ctx)
			if found {
				return evidence, true, nil
			}
		}
		return fmt.Sprintf("no stress process runs in container %s of pod %s", container, pod.Name), false, err
	}, nil
}
