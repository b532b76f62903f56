package faulttest

import (
	"context"
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/inject"
)

// outdated is a simulated Vault whose pod runs 1.21.4.
type outdated struct{ *simulated }

func (outdated) Pods(context.Context) ([]corev1.Pod, error) {
	owner := metav1.OwnerReference{Kind: "StatefulSet", Name: "vault", Controller: new(true)}
	return []corev1.Pod{{
		ObjectMeta: metav1.ObjectMeta{Namespace: "vault", Name: "vault-0", OwnerReferences: []metav1.OwnerReference{owner}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Image: "hashicorp/vault:1.21.4"}}},
	}}, nil
}

func TestPendingUpgradeBlocksACustomFaultWithoutTheSuites(t *testing.T) {
	linked := inject.Observe
	inject.Observe = nil
	t.Cleanup(func() { inject.Observe = linked })
	under(t, func(t *testing.T, l *Load, s *simulated) {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "vault", Name: "vault"}}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.1"}}
		client := fake.NewClientset(set)
		client.PrependReactor("create", "pods", func(k8stesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("no dry run")
		})
		l.vault, l.faults = outdated{s}, &fault.Env{Client: client, Namespace: "vault", Container: "vault"}
		if err := l.observe(t.Context(), &Vault{}); err != nil {
			t.Fatal(err)
		}
		_, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose)
		if !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "2.0.1") {
			t.Errorf("got %v, want ErrUnavailable with the new image", err)
		}
		did(t, s)
	})
}
