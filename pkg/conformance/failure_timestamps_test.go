package conformance

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// A failure reason includes when the objects that it mentions last changed.
func TestDated(t *testing.T) {
	noon := metav1.NewTime(time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC))
	later := metav1.NewTime(noon.Add(time.Hour))
	pod := func(name string) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "vault", Name: name, Labels: map[string]string{"app": "vault"}},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
				{Name: "vault", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: noon}}},
			}},
		}
	}
	client := fake.NewClientset(pod("vault-1"), pod("vault-11"),
		&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "edge", Name: "way", CreationTimestamp: noon}},
		&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a", CreationTimestamp: noon, ManagedFields: []metav1.ManagedFieldsEntry{
			{Manager: "kubectl-taint", Time: &later}, {Manager: "kubelet", Time: &later, Subresource: "status"},
		}}})
	vault := &target.Target{Client: client, Namespace: "vault", Container: "vault", Selector: labels.SelectorFromSet(labels.Set{"app": "vault"})}
	for reason, want := range map[string]string{
		"pod vault-1 accepts TLS 1.0":          " (vault-1 started at 2026-05-01T12:00:00Z)",
		"node a has no taint, want node a so":  " (node a was last changed at 2026-05-01T13:00:00Z by kubectl-taint)",
		"Service edge/way leads elsewhere":     " (Service edge/way was last changed at 2026-05-01T12:00:00Z)",
		"pod vault-1 was labelled at 12:00:01": "",
		"Service gone is gone":                 "",
		"nothing is as it should be":           "",
	} {
		if got := dated(t.Context(), vault, reason); got != reason+want {
			t.Errorf("%q became %q", reason, got)
		}
	}
}
