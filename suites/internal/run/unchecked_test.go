package run

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

type unreachableCluster struct{}

func (unreachableCluster) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no route")
}

func TestProvenFailureStaysAFailure(t *testing.T) {
	cluster := &rest.Config{Host: "https://cluster.invalid", Transport: unreachableCluster{}}
	for name, later := range map[string]conformance.Body{
		"passes":    passes,
		"times out": hangs,
		"does not stop": func(ctx ginkgo.SpecContext, _ *conformance.Case) error {
			<-ctx.Done()
			time.Sleep(time.Minute)
			return nil
		},
		"panics": func(ginkgo.SpecContext, *conformance.Case) error { panic("a bug") },
		"loses a request": func(_ ginkgo.SpecContext, r *conformance.Case) error {
			return r.ObservationError(context.DeadlineExceeded)
		},
		"finds a busy machine":  func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.Overloaded("overloaded") },
		"does not apply at all": func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.NotApplicable("no mount") },
	} {
		synctest.Test(t, func(t *testing.T) {
			withCatalogue(t)
			s := newTestRun(t)
			s.vault.target, s.checker.stopTimeout = &target.Target{Config: cluster}, time.Second
			s.runParallel(t.Context(), checkOf("OWN-01", conformance.ReadOnly, withEvidence(func(ctx ginkgo.SpecContext, r *conformance.Case) error {
				_ = r.Proven(errors.New("an open role"))
				return later(ctx, r)
			})))
			time.Sleep(time.Hour) // for a body that did not stop
			if got, _ := s.results.result("OWN-01"); got.Status != report.Failed || got.Reason != "an open role" {
				t.Errorf("the check %s: got %+v, want its failure", name, got)
			}
		})
	}
}
