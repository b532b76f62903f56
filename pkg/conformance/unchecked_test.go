package conformance

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestFailedRequestIsNeverAPass(t *testing.T) {
	r := &Case{}
	for name, c := range map[string]struct {
		returned error
		want     report.Status
	}{
		"passed":         {nil, report.Inconclusive},
		"not applicable": {r.NotApplicable("no roles"), report.Inconclusive},
		"skipped":        {r.Skip("no shell"), report.Inconclusive},
		"failed":         {errors.New("an open role"), report.Failed},
	} {
		for _, cause := range []error{context.DeadlineExceeded, target.ErrNoCustody} {
			r.warnings = nil
			r.Unchecked("the roles", cause)
			got := r.result(r.conclude(c.returned), 0)
			if text := got.Reason + strings.Join(got.Warnings, ""); got.Status != c.want || got.Inapplicable || !strings.Contains(text, "cannot check the roles: "+cause.Error()) {
				t.Errorf("%s after %v: got %+v, want %s with the cause", name, cause, got, c.want)
			}
		}
	}
	r.Unchecked("the roles", nil)
	if r.conclude(nil) != nil {
		t.Error("an attempt without a failed request does not pass")
	}
}

type unreachableCluster struct{}

func (unreachableCluster) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no route")
}

func TestProvenFailureStaysAFailure(t *testing.T) {
	cluster := &rest.Config{Host: "https://cluster.invalid", Transport: unreachableCluster{}}
	for name, later := range map[string]Body{
		"passes":                passes,
		"times out":             hangs,
		"does not stop":         func(ctx ginkgo.SpecContext, _ *Case) error { <-ctx.Done(); time.Sleep(time.Minute); return nil },
		"panics":                func(ginkgo.SpecContext, *Case) error { panic("a bug") },
		"loses a request":       func(_ ginkgo.SpecContext, r *Case) error { return r.ObservationError(context.DeadlineExceeded) },
		"finds a busy machine":  func(_ ginkgo.SpecContext, r *Case) error { return r.Overloaded("overloaded") },
		"does not apply at all": func(_ ginkgo.SpecContext, r *Case) error { return r.NotApplicable("no mount") },
	} {
		synctest.Test(t, func(t *testing.T) {
			withCatalogue(t)
			s := newTestSession(t)
			s.target, s.stopTimeout = &target.Target{Config: cluster}, time.Second
			s.runParallel(t.Context(), checkOf("OWN-01", ReadOnly, withEvidence(func(ctx ginkgo.SpecContext, r *Case) error {
				_ = r.Proven(errors.New("an open role"))
				return later(ctx, r)
			})))
			time.Sleep(time.Hour) // for a body that did not stop
			if got, _ := s.result("OWN-01"); got.Status != report.Failed || got.Reason != "an open role" {
				t.Errorf("the check %s: got %+v, want its failure", name, got)
			}
		})
	}
}
