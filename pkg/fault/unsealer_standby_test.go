package fault

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// An operator may have sealed such a standby, and recovery must not unseal it on that evidence.
func TestAStandbyThatIsNeverReadyIsNoProofOfASeal(t *testing.T) {
	u := &Unsealer{vault: &target.Target{Container: "vault"}}
	for path, want := range map[string]bool{"/v1/sys/health?standbyok=true": true, "/v1/sys/health": false} {
		probe := &corev1.Probe{HTTPGet: &corev1.HTTPGetAction{Path: path}}
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", ReadinessProbe: probe}}}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
		if got := u.downBy(pod, time.Now()); got != want {
			t.Errorf("with the probe %s, readiness is proof: %t", path, got)
		}
	}
}
