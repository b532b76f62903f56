package rollout

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestDiagnoseBlamesTheManifestsOnlyForTheirOwnFailures(t *testing.T) {
	container := func(c corev1.ContainerStatus) corev1.PodStatus {
		c.Name = "vault"
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{c}}
	}
	for want, c := range map[string]struct {
		status corev1.PodStatus
		answer report.Answer
	}{
		"keeps exiting":    {container(corev1.ContainerStatus{RestartCount: 5}), report.No},
		"is sealed":        {container(corev1.ContainerStatus{}), report.No},
		"not have image":   {container(corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}), report.CannotTell},
		"Insufficient cpu": {corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "Insufficient cpu"}}}, report.CannotTell},
	} {
		pod := &corev1.Pod{Namespace: "team", Name: "vault-0", UID: "new", Status: c.status}
		vault := &target.Target{Client: fake.NewClientset(pod), Namespace: "team", Selector: labels.Everything()}
		pods := byAge{live: &live{Target: vault}, old: []member{{uid: "old"}}}
		if answer, reason := pods.diagnose(t.Context(), errors.New("pod vault-0 is sealed")); answer != c.answer || !strings.Contains(reason, want) {
			t.Errorf("got %s, %q; want %s, %q", answer, reason, c.answer, want)
		}
	}
}

func TestCrashOnClosedEgressIsNotANo(t *testing.T) {
	if answer, reason := judgeCrash("vault-0", corev1.ContainerStatus{}, "lookup statsd.example.com: no such host"); answer != report.CannotTell {
		t.Errorf("got %s: %s", answer, reason)
	}
}

func TestRehearsedDowngradeIsANo(t *testing.T) {
	for to, want := range map[string]report.Answer{"1.19.0": report.No, "1.21.4": report.Go, "2.0.1": report.Go} {
		r := NewRehearsal()
		if r.judgeVersions("1.21.4", to); r.Answer != want {
			t.Errorf("to %s: got %s, want %s", to, r.Answer, want)
		}
	}
}
