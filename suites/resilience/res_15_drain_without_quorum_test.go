package resilience

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestADisruptionBudgetThatBlocksEveryDrain(t *testing.T) {
	pod := &corev1.Pod{Namespace: "vault", Name: "vault-0"}
	for _, refusal := range []error{nil, apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)} {
		client := fake.NewClientset(pod)
		client.PrependReactor("create", "pods", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, refusal })
		err := mayBeEvicted(t.Context(), &conformance.Case{}, client, pod, time.Millisecond)
		if refusal == nil && err != nil || refusal != nil && (!conformance.IsFailure(err) || !strings.Contains(err.Error(), "PodDisruptionBudget")) {
			t.Errorf("with the response %v: %v", refusal, err)
		}
	}
}
