package kube

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// PodEnded reports whether a pod has succeeded or failed.
func PodEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// ContainersRunning reports whether all containers of a pod are running, apart from its init containers.
func ContainersRunning(pod *corev1.Pod) bool {
	statuses := pod.Status.ContainerStatuses
	return len(statuses) == len(pod.Spec.Containers) && !slices.ContainsFunc(statuses, func(c corev1.ContainerStatus) bool { return c.State.Running == nil })
}

// DescribePod returns the most specific reason why a pod is not running or not ready, or else its phase. It omits
// termination messages, which may contain secrets.
func DescribePod(pod *corev1.Pod) string {
	status := pod.Status
	if status.Reason != "" {
		return strings.TrimSpace("the pod was terminated: " + status.Reason + " " + status.Message)
	}
	for _, c := range status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "the pod is unschedulable: " + c.Message
		}
	}
	var waiting, completed, unready string
	for i, c := range slices.Concat(status.InitContainerStatuses, status.ContainerStatuses) {
		switch w, exit := c.State.Waiting, c.State.Terminated; {
		case w != nil && w.Message != "":
			return fmt.Sprintf("container %s is waiting: %s %s", c.Name, w.Reason, w.Message)
		case w != nil:
			waiting = cmp.Or(waiting, fmt.Sprintf("container %s is waiting: %s", c.Name, w.Reason))
		case exit != nil && exit.ExitCode != 0:
			return fmt.Sprintf("container %s exited with code %d (%s)", c.Name, exit.ExitCode, exit.Reason)
		case exit != nil && i >= len(status.InitContainerStatuses):
			completed = "container " + c.Name + " exited with code 0"
		case exit == nil && !c.Ready:
			unready = "container " + c.Name + " is not ready"
		}
	}
	return cmp.Or(waiting, completed, unready, "the pod is "+string(cmp.Or(status.Phase, corev1.PodPending)))
}

// HasCondition reports whether a condition of a pod is true.
func HasCondition(pod *corev1.Pod, kind corev1.PodConditionType) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind && c.Status == corev1.ConditionTrue })
}

// NodeReady reports whether a node is Ready.
func NodeReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// Container returns the container of a pod that has this name, or the zero value.
func Container(spec corev1.PodSpec, name string) corev1.Container {
	if i := slices.IndexFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == name }); i >= 0 {
		return spec.Containers[i]
	}
	return corev1.Container{}
}

// OOMKilled reports whether the kernel killed a process of a container for lack of memory. exit may be nil.
func OOMKilled(exit *corev1.ContainerStateTerminated) bool {
	return exit != nil && exit.Reason == "OOMKilled"
}

// ContainerStatus returns the status of the container that has this name, apart from init containers.
func ContainerStatus(pod *corev1.Pod, name string) (status corev1.ContainerStatus, found bool) {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == name {
			return c, true
		}
	}
	return corev1.ContainerStatus{}, false
}

// RunningContainer returns the ID of the container that has this name, or "" if it is not running.
func RunningContainer(pod *corev1.Pod, name string) (id string) {
	status, _ := ContainerStatus(pod, name)
	if status.State.Running == nil {
		return ""
	}
	return status.ContainerID
}

// AllStatuses returns the status of every container of a pod, including its init and ephemeral containers.
func AllStatuses(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses, pod.Status.EphemeralContainerStatuses)
}
