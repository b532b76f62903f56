package ops

import (
	"context"
	"errors"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// requirePods returns Vault's pods. A Vault without pods fails the check.
func requirePods(ctx context.Context, g Gomega, r *conformance.Case) []corev1.Pod {
	pods, err := r.Pods(ctx)
	g.Expect(pods).NotTo(BeEmpty(), err)
	return pods
}

// expectAll runs independent assertions and returns all their failures, which remain failures if the run is canceled.
func expectAll(ctx context.Context, r *conformance.Case, assertions ...func(Gomega)) error {
	var failures []error
	for _, assertion := range assertions {
		failures = append(failures, r.Intercept(ctx, assertion))
	}
	return r.Proven(errors.Join(failures...))
}

// haveNoDefects matches an assess.Result without defects, and adds its warnings, gaps and rows to the report.
func haveNoDefects(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(result assess.Result) error { return result.Record(r) })
}

// provenIfReachable makes a failure final, unless a canceled run or a lost cluster could explain it. It returns err.
func provenIfReachable(ctx context.Context, r *conformance.Case, err error) error {
	if !conformance.IsFailure(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // the caller may still have to undo a fault
	defer cancel()
	if _, unreachable := r.Target.Pods(ctx); unreachable != nil || ctx.Err() != nil {
		return err
	}
	return r.Proven(err)
}
