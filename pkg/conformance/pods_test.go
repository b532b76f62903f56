package conformance

import (
	"errors"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestMissingPodsFailAndListErrorsAreInconclusive(t *testing.T) {
	client := fake.NewClientset()
	r := &Case{Target: &target.Target{Client: client, Namespace: "vault", Selector: labels.SelectorFromSet(labels.Set{"app": "vault"})}}
	verdicts := func(want report.Status) {
		t.Helper()
		_, err := r.Pods(t.Context())
		if status, reason := outcome.Of(err); status != want {
			t.Errorf("listing the pods makes the check %s (%s), want %s", status, reason, want)
		}
		_, err = r.State(t.Context())
		if status, reason := outcome.Of(err); status != want {
			t.Errorf("querying the pods makes the check %s (%s), want %s", status, reason, want)
		}
	}
	verdicts(report.Failed)
	client.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("the server is shutting down")
	})
	verdicts(report.Inconclusive)
	r.Target.Client = fake.NewClientset(&corev1.Pod{Namespace: "vault", Name: "vault-0", Labels: map[string]string{"app": "vault"}})
	if pods, err := r.Pods(t.Context()); err != nil || len(pods) != 1 || pods[0].Name != "vault-0" {
		t.Errorf("%d pods (%v), want vault-0", len(pods), err)
	}
}

func TestMissingPodsFailDespiteObserve(t *testing.T) {
	r := &Case{Target: &target.Target{Client: fake.NewClientset(), Selector: labels.Everything()}}
	_ = r.Intercept(t.Context(), func(gomega.Gomega) { Observe(r.Pods(t.Context())) })
	if err := r.provenFailure(); !errors.Is(err, outcome.ErrNoPod) {
		t.Errorf("got the proven failure %v, want %v", err, outcome.ErrNoPod)
	}
}
