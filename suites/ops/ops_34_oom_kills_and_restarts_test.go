package ops

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestContainerExits(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	const podAge = 100 * assess.Day
	pod := &corev1.Pod{Name: "vault-1", CreationTimestamp: metav1.NewTime(now.Add(-podAge))}
	pod.Spec.Containers = []corev1.Container{{Name: "vault", Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": resource.MustParse("384Mi")}}}}
	for name, c := range map[string]struct {
		reason          string
		code, restarts  int32
		age, ran        time.Duration
		down, newPod    bool
		defect, warning string
	}{
		"OOM kill":               {reason: "OOMKilled", code: 137, restarts: 2, age: 2 * time.Hour, defect: "pod vault-1 was OOM-killed (OOMKilled) on 2026-06-01 10:00 UTC (2 hours ago); its restart count is 2, and its memory limit is 384Mi"},
		"old OOM kill":           {reason: "OOMKilled", code: 137, restarts: 1, age: 60 * assess.Day, warning: "60 days ago"},
		"OOM kill of a child":    {reason: "OOMKilled", restarts: 1, warning: "a child process"},
		"SIGKILL":                {reason: "Error", code: 137, restarts: 2},
		"node restart":           {reason: "Unknown", code: 255, restarts: 1},
		"SIGTERM":                {reason: "Completed", restarts: 1},
		"crash loop fault":       {reason: "Error", code: 137, restarts: 5, down: true, warning: "its restart count is 5"},
		"old restarts":           {reason: "Error", code: 137, restarts: 5, age: 60 * assess.Day},
		"crash loop":             {reason: "Error", code: 1, restarts: 5, down: true, defect: "is in a crash loop"},
		"panic":                  {reason: "Error", code: 2, restarts: 1, ran: time.Hour, warning: "crashed with exit code 2"},
		"waited for its storage": {reason: "Error", code: 1, restarts: 4, newPod: true},
	} {
		t.Run(name, func(t *testing.T) {
			pod := pod.DeepCopy()
			if c.newPod {
				pod.CreationTimestamp = metav1.NewTime(now.Add(-time.Minute))
			}
			status := corev1.ContainerStatus{Name: "vault", RestartCount: c.restarts}
			status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
				Reason: c.reason, ExitCode: c.code, StartedAt: metav1.NewTime(now.Add(-c.age - c.ran)), FinishedAt: metav1.NewTime(now.Add(-c.age)),
			}
			if !c.down {
				status.State.Running = &corev1.ContainerStateRunning{}
			}
			assesstest.Want(t, containerExits(pod, status, now), c.defect, c.warning)
		})
	}
}
