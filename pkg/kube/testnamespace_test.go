package kube

import (
	"errors"
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// Jobs with different cache directories have different locks, so they can run at the same time.
func TestClaimNamespaceRefusesThatOfAnotherCacheDirectory(t *testing.T) {
	machine, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	released := map[string]string{testOwnerAnnotation: fmt.Sprintf("%d@%s", os.Getuid(), machine)}
	client := fake.NewClientset(&corev1.Namespace{Name: "earlier-release", Annotations: released})
	for _, want := range []error{nil, ErrForeign} {
		t.Setenv("HOME", t.TempDir())
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		_, err := ClaimNamespace(t.Context(), client, "new")
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	_, err = ClaimNamespace(t.Context(), client, "earlier-release")
	if err != nil {
		t.Errorf("the namespace that an earlier release left was refused: %v", err)
	}
}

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
