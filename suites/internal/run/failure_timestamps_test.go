package run

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// A failure reason includes when the objects of its findings last changed.
func TestDated(t *testing.T) {
	noon := metav1.NewTime(time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC))
	later := metav1.NewTime(noon.Add(time.Hour))
	pod := func(name string, at metav1.Time) *corev1.Pod {
		return &corev1.Pod{
			Namespace: "vault", Name: name, Labels: map[string]string{"app": "vault"},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
				{Name: "vault", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at}}},
			}},
		}
	}
	client := fake.NewClientset(pod("vault-0", later), pod("vault-1", noon), pod("vault-2", metav1.Time{}),
		&appsv1.StatefulSet{Namespace: "vault", Name: "vault", CreationTimestamp: later},
		&corev1.Service{Namespace: "edge", Name: "way", CreationTimestamp: noon},
		&corev1.Node{Name: "a", CreationTimestamp: noon, ManagedFields: []metav1.ManagedFieldsEntry{
			{Manager: "kubectl-taint", Time: &later}, {Manager: "kubelet", Time: &later, Subresource: "status"},
		}})
	vault := &target.Target{
		Client: client, Namespace: "vault", StatefulSet: "vault", Container: "vault",
		Selector: labels.SelectorFromSet(labels.Set{"app": "vault"}),
	}
	const reason = "pod vault-0 and Service edge/way differ since 12:00:01"
	for _, c := range []struct {
		concurrency  conformance.Concurrency
		object, want string
	}{
		{conformance.ReadOnly, "StatefulSet vault",
			" (StatefulSet vault was last changed at 2026-05-01T13:00:00Z, vault-1 started at 2026-05-01T12:00:00Z)"},
		{conformance.Disturbs, "StatefulSet vault", ""},
		{conformance.ReadOnly, "Node a", " (Node a was last changed at 2026-05-01T13:00:00Z by kubectl-taint)"},
		{conformance.Disturbs, "Service edge/way", " (Service edge/way was last changed at 2026-05-01T12:00:00Z)"},
		{conformance.ReadOnly, "Service gone", ""},
		{conformance.ReadOnly, "Secret vault", ""},
	} {
		result := report.Check{Reason: reason, Findings: []report.Finding{
			{Cause: "first", Object: c.object}, {Cause: "second", Object: c.object},
		}}
		if got := withChangeTimes(t.Context(), vault, c.concurrency, result); got != reason+c.want {
			t.Errorf("%s: got %q, want %q", c.object, got, reason+c.want)
		}
	}
}
