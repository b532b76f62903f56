package trial

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestInBackoff(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	ended := func(before time.Duration) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: metav1.NewTime(now.Add(-before))}}
	}
	pod := func(vault, sidecar int32, last corev1.ContainerState) corev1.Pod {
		return corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "bootstrap", RestartCount: sidecar}, {Name: "vault", RestartCount: vault, LastTerminationState: last},
		}}}
	}
	for name, c := range map[string]struct {
		pod  corev1.Pod
		want bool
	}{
		"never restarted":              {pod(0, 0, corev1.ContainerState{}), false},
		"restarted once":               {pod(1, 0, ended(time.Minute)), true},
		"restarted at an unknown time": {pod(1, 0, corev1.ContainerState{}), true},
		"long ago":                     {pod(3, 0, ended(11*time.Minute)), false},
		"another one restarted":        {pod(0, 3, corev1.ContainerState{}), false},
		"nothing known":                {corev1.Pod{}, false},
	} {
		if got := inBackoff(c.pod, "vault", now); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A power-off resets the kubelet's back-off.
func TestResetBackoff(t *testing.T) {
	pod := &corev1.Pod{
		Namespace: "vault", Name: "vault-0",
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault"}}},
	}
	r := &conformance.Case{Target: &target.Target{Client: fake.NewClientset(pod), Namespace: "vault", Container: "vault"}}
	for kind, name := range map[string]string{"pod-delete": "vault-0", "node-power-off": "vault-never-requested"} {
		if err := ResetBackoff(t.Context(), r, Result{Kind: kind, Active: name}); err != nil {
			t.Errorf("after %s: %v, want nothing done", kind, err)
		}
	}
	if ResetBackoff(t.Context(), r, Result{Kind: "process-kill", Active: "vault-9"}) == nil {
		t.Error("got no error for a missing pod")
	}
}
