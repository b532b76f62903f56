package kube

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestClaimNamespaceReturnsOnlyThoseOfOwnTests(t *testing.T) {
	other := metav1.ObjectMeta{Name: "other-machine", Annotations: map[string]string{testOwnerAnnotation: "0@ci"}}
	client := fake.NewClientset(&corev1.Namespace{ObjectMeta: other})
	if err := EnsureNamespace(t.Context(), client, "deployed"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		for name, want := range map[string]error{"new": nil, "deployed": ErrForeign, "other-machine": ErrForeign} {
			if _, err := ClaimNamespace(t.Context(), client, name); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	}
}
