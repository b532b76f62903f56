package kube

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTryEviction(t *testing.T) {
	pod := &corev1.Pod{Namespace: "vault", Name: "vault-0", UID: "a"}
	for name, c := range map[string]struct {
		answer       error
		refusal, err string
	}{
		"admitted": {},
		"refused":  {answer: apierrors.NewTooManyRequests("the disruption budget vault needs 2 healthy pods", 1), refusal: "needs 2 healthy pods"},
		"broken":   {answer: errors.New("no route to host"), err: "evicting pod vault-0: no route to host"},
	} {
		client := fake.NewClientset(pod)
		client.PrependReactor("create", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
			eviction, ok := a.(k8stesting.CreateAction).GetObject().(*policyv1.Eviction)
			if !ok || len(eviction.DeleteOptions.DryRun) == 0 || *eviction.DeleteOptions.Preconditions.UID != "a" {
				t.Errorf("%s: requested %v, want a dry run with the pod's UID", name, eviction)
			}
			return true, nil, c.answer
		})
		refusal, err := TryEviction(t.Context(), client, pod)
		if (c.refusal == "") != (refusal == "") || !strings.Contains(refusal, c.refusal) {
			t.Errorf("%s: refusal %q, want %q", name, refusal, c.refusal)
		}
		testutil.WantError(t, name, err, c.err)
	}
}
