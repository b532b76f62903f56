package ops

import (
	"context"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// match returns the result of a check that asserts on one value.
func match[T any](t *testing.T, value T, matcher OmegaMatcher) error {
	return new(conformance.Case).Intercept(t.Context(), func(g Gomega) { g.Expect(value).To(matcher) })
}

func warningsAndFailure(result assess.Result) ([]string, error) {
	return result.Warnings, result.Err()
}

func TestVaultWithoutPodsFails(t *testing.T) {
	r := &conformance.Case{Target: &target.Target{Client: fake.NewClientset(), Selector: labels.Everything()}}
	err := r.Intercept(t.Context(), func(g Gomega) { requirePods(t.Context(), g, r) })
	if !conformance.IsFailure(err) || err.Error() != "no Vault pod was found" {
		t.Errorf("got %v, want a failure", err)
	}
}

func TestExpectAllReportsEveryFailureAfterCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := expectAll(ctx, new(conformance.Case),
		func(g Gomega) { g.Expect(1).To(BeZero(), conformance.Because("first")) },
		func(g Gomega) { g.Expect(0).To(BeZero(), conformance.Because("second")) },
		func(g Gomega) { g.Expect(1).To(BeZero(), conformance.Because("third")) })
	if !conformance.IsFailure(err) || err.Error() != "first\nthird" {
		t.Errorf("got %v, want the first and third failures", err)
	}
}
