package kube

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// pullTimeout is how long image pulls may keep failing. Registry errors can be transient, and the kubelet retries.
const pullTimeout = time.Minute

// Pulls tracks a pod's image pull failures across polls.
type Pulls struct{ failing time.Time }

// Trouble returns the reason why a container is waiting for its image, or "" if none is. final is true if the
// kubelet will not retry or has been retrying for a minute.
func (p *Pulls) Trouble(pod *corev1.Pod) (why string, final bool) {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if c.State.Waiting == nil {
			continue
		}
		switch c.State.Waiting.Reason {
		case "ErrImagePull", "ImagePullBackOff":
			if p.failing.IsZero() {
				p.failing = time.Now()
			}
			final = time.Since(p.failing) > pullTimeout
		case "CreateContainerConfigError":
			if message := strings.ToLower(c.State.Waiting.Message); strings.Contains(message, "configmap") || strings.Contains(message, "secret") {
				continue // the kubelet retries until it can read the source of a variable
			}
			final = true
		case "ErrImageNeverPull", "InvalidImageName":
			final = true
		default:
			continue
		}
		return fmt.Sprintf("cannot start image %s (%s): load the image into the cluster or specify another one",
			c.Image, strings.TrimSpace(c.State.Waiting.Reason+" "+c.State.Waiting.Message)), final
	}
	return "", false
}

// PullFailed reports whether the kubelet has given up on a container's image, or is backing off from pulling it.
func PullFailed(c corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && slices.Contains([]string{"ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}, c.State.Waiting.Reason)
}
