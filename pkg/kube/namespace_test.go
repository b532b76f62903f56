package kube

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

func TestServicesNode(t *testing.T) {
	vault := &corev1.Node{Name: "a", Labels: map[string]string{"dedicated": "vault"}}
	services := &corev1.Node{Name: "b", Labels: map[string]string{RoleLabel: RoleServices}}
	if got, err := ServicesNode(t.Context(), fake.NewClientset(vault)); err != nil || got != nil {
		t.Errorf("without such a node: %v, %v", got, err)
	}
	if got, err := ServicesNode(t.Context(), fake.NewClientset(vault, services)); err != nil || got[RoleLabel] != RoleServices {
		t.Errorf("with such a node: %v, %v", got, err)
	}
}

func TestEnsureNamespace(t *testing.T) {
	theirs := &corev1.Namespace{Name: "theirs"}
	client := fake.NewClientset(theirs)
	for range 2 { // it is idempotent
		for _, name := range []string{"ours", "theirs"} {
			if err := EnsureNamespace(t.Context(), client, name); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, want := range map[string]string{"ours": ManagedBy, "theirs": ""} {
		ns, err := client.CoreV1().Namespaces().Get(t.Context(), name, metav1.GetOptions{})
		if err != nil || ns.Labels[ManagedByLabel] != want {
			t.Errorf("namespace %s has labels %v (%v), want managed by %q", name, ns.Labels, err, want)
		}
	}
}

// terminating returns a cluster whose namespace is terminating for the given number of reads.
func terminating(polls int) *fake.Clientset {
	client := fake.NewClientset()
	client.PrependReactor("get", "namespaces", func(a k8stesting.Action) (bool, runtime.Object, error) {
		if polls == 0 {
			return false, nil, nil
		}
		polls--
		now := metav1.Now()
		return true, &corev1.Namespace{Name: a.(k8stesting.GetAction).GetName(), DeletionTimestamp: &now}, nil
	})
	return client
}

func TestEnsureNamespaceWaitsForTermination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := terminating(3)
		if err := OwnNamespace(t.Context(), client, "ours"); err != nil {
			t.Fatal(err)
		}
		ns, err := client.CoreV1().Namespaces().Get(t.Context(), "ours", metav1.GetOptions{})
		if err != nil || ns.Labels[ManagedByLabel] != ManagedBy || ns.DeletionTimestamp != nil {
			t.Errorf("namespace %+v (%v), want a recreated one", ns, err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := EnsureNamespace(t.Context(), terminating(-1), "ours")
		if err == nil || !strings.Contains(err.Error(), "terminating namespace ours") || time.Since(began) > goneTimeout+goneEvery {
			t.Errorf("a namespace that is stuck terminating, after %s: %v", time.Since(began), err)
		}
	})
}

func TestOwnNamespaceRejectsAForeignNamespace(t *testing.T) {
	client := fake.NewClientset(&corev1.Namespace{Name: "theirs"})
	if err := OwnNamespace(t.Context(), client, "theirs"); !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "namespace theirs") {
		t.Errorf("%v, want ErrForeign", err)
	}
	for range 2 {
		if err := OwnNamespace(t.Context(), client, "ours"); err != nil {
			t.Error(err)
		}
	}
}
