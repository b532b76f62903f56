package ops

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestDrillTime(t *testing.T) {
	pod := &corev1.Pod{CreationTimestamp: metav1.NewTime(noon)}
	if s := drillTime(pod); !s.from.Equal(noon) || !s.to.IsZero() {
		t.Errorf("before it starts: %+v", s)
	}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	if s := drillTime(pod); !s.to.IsZero() {
		t.Errorf("while it runs: %+v", s)
	}
	ended := noon.Add(time.Minute)
	pod.Status.ContainerStatuses[0].State = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: metav1.NewTime(ended)}}
	if s := drillTime(pod); !s.to.Equal(ended) {
		t.Errorf("when it has ended: %+v", s)
	}
}
