package kube

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestOnlyPersistentPullFailuresAreFinal(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		reason  string
		failing time.Time
		why     string
		final   bool
	}{
		"being created":              {"ContainerCreating", now.Add(-time.Hour), "", false},
		"refused once":               {"ErrImagePull", time.Time{}, "load the image", false},
		"retrying":                   {"ImagePullBackOff", now.Add(-pullTimeout / 2), "load the image", false},
		"retrying for over a minute": {"ImagePullBackOff", now.Add(-2 * pullTimeout), "load the image", true},
		"invalid image name":         {"InvalidImageName", time.Time{}, "InvalidImageName", true},
		"pull policy Never":          {"ErrImageNeverPull", time.Time{}, "load the image", true},
		"missing Secret":             {"CreateContainerConfigError", time.Time{}, "CreateContainerConfigError", true},
	} {
		pod := &corev1.Pod{Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}},
			{Image: "vault", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: c.reason}}},
		}}}
		why, final := (&Pulls{failing: c.failing}).Trouble(pod)
		if final != c.final || (why == "") != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%s: %q, final %v; want %q, %v", name, why, final, c.why, c.final)
		}
	}
}
