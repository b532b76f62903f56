package conformance

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAssertions(t *testing.T) {
	away := errors.New("the API server is away")
	for name, c := range map[string]struct {
		body func(ctx context.Context, g gomega.Gomega, r *Case) error
		want report.Status
		says string // in the reason
	}{
		"holds": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(2, nil).To(gomega.Equal(2))
			return nil
		}, report.Passed, ""},
		"does not hold": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(1).To(gomega.BeNumerically(">", 2))
			panic("it goes on")
		}, report.Failed, "to be >"},
		"negated assertion fails": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Ω(1).ShouldNot(gomega.Equal(1))
			return nil
		}, report.Failed, "not to equal"},
		"the value is unavailable": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(0, away).To(gomega.Equal(1))
			return nil
		}, report.Inconclusive, away.Error()},
		"no error where one is wanted": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(0, nil).Error().To(gomega.MatchError("permission denied"))
			return nil
		}, report.Failed, "got nil"},
		"another error than wanted": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(0, away).Error().To(gomega.MatchError("permission denied"))
			return nil
		}, report.Failed, away.Error()},
		"an error is the asserted value": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Expect(errors.New("the write was refused")).To(gomega.Succeed())
			return nil
		}, report.Failed, "the write was refused"},

		"holds later": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			looks := 0
			g.Eventually(func() (int, error) {
				looks++
				if looks < 3 {
					return 0, away
				}
				return looks, nil
			}).Should(gomega.Equal(5))
			return nil
		}, report.Passed, ""},
		"never holds": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Eventually(func(context.Context) (int, error) { return 1, nil }).Should(gomega.Equal(2))
			return nil
		}, report.Failed, "Timed out after 30.000s."},
		"every poll returns an error": {func(ctx context.Context, g gomega.Gomega, _ *Case) error {
			g.Eventually(ctx, func() (int, error) { return 1, away }).Within(time.Second).Should(gomega.Equal(2))
			return nil
		}, report.Inconclusive, away.Error()},
		"the last poll is canceled": {func(ctx context.Context, g gomega.Gomega, _ *Case) error {
			short, cancel := context.WithTimeout(ctx, 1500*time.Millisecond)
			defer cancel()
			g.Eventually(short, func(ctx context.Context) (int, error) {
				select {
				case <-time.After(700 * time.Millisecond):
					return 1, nil
				case <-ctx.Done():
					return 0, ctx.Err()
				}
			}).Should(gomega.Equal(0))
			return nil
		}, report.Failed, "context deadline exceeded\n\nAt one point, however"}, // without the error's fields
		"stops holding": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			looks := 0
			g.Consistently(func() int { looks++; return looks }).Should(gomega.BeNumerically("<", 4))
			return nil
		}, report.Failed, "Failed after 1.500s."},
		"the context ends while it holds": {func(ctx context.Context, g gomega.Gomega, _ *Case) error {
			short, cancel := context.WithTimeout(ctx, time.Second/3)
			defer cancel()
			g.Consistently(short, func() int { return 1 }).Should(gomega.Equal(1))
			return nil
		}, report.Inconclusive, "Context was cancelled"},
		"assertions that are polled hold": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			looks := 0
			g.Eventually(func(g gomega.Gomega) { looks++; g.Expect(looks).To(gomega.Equal(3)) }).Should(gomega.Succeed())
			return nil
		}, report.Passed, ""},
		"assertions that are polled do not hold": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Eventually(func(g gomega.Gomega) int { g.Expect(1, nil).To(gomega.Equal(3)); return 1 }).Should(gomega.Equal(1))
			return nil
		}, report.Failed, "<int>: 3"},
		"assertions that are polled have no value": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			g.Eventually(func(g gomega.Gomega) { g.Expect(1, away).To(gomega.Equal(1)) }).Should(gomega.Succeed())
			return nil
		}, report.Inconclusive, away.Error()},

		"skipped": {func(_ context.Context, g gomega.Gomega, r *Case) error {
			g.Expect(1).To(gomega.Equal(1))
			return r.Skip("there is no ingress")
		}, report.Skipped, "there is no ingress"},
		"a skip is asserted on": {func(_ context.Context, g gomega.Gomega, r *Case) error {
			g.Expect(r.Skip("there is no ingress")).To(gomega.Succeed())
			return nil
		}, report.Skipped, "there is no ingress"},
		"observation error":   {func(_ context.Context, _ gomega.Gomega, r *Case) error { return r.ObservationError(away) }, report.Inconclusive, away.Error()},
		"panics":              {func(context.Context, gomega.Gomega, *Case) error { panic("index out of range") }, report.Inconclusive, "index out of range"},
		"exits the goroutine": {func(context.Context, gomega.Gomega, *Case) error { runtime.Goexit(); return nil }, report.Inconclusive, "without returning a result"},
		"does not hold in another goroutine": {func(_ context.Context, g gomega.Gomega, _ *Case) error {
			done := make(chan struct{})
			go func() {
				defer close(done)
				g.Expect(1).To(gomega.Equal(2))
			}()
			<-done
			return nil
		}, report.Failed, "to equal"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				body := Assertions(func(ctx ginkgo.SpecContext, g gomega.Gomega, r *Case) error { return c.body(ctx, g, r) })
				got, reason := outcome.Of(body.evaluate(specContext{Context: t.Context()}, &Case{Check: good()}))
				if got != c.want || !strings.Contains(reason, c.says) {
					t.Errorf("got %s with the reason %q, want %s with %q", got, reason, c.want, c.says)
				}
			})
		})
	}
}

// An assertion must end before the check's timeout, or the check has no result.
func TestAssertionsEndBeforeTheirCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Case{Check: good()}
		r.Check.Timeout = 10 * time.Second
		ctx, cancel := context.WithTimeout(t.Context(), r.Check.Timeout)
		defer cancel()
		err := Assertions(func(ctx ginkgo.SpecContext, g gomega.Gomega, _ *Case) error {
			g.Eventually(ctx, func() int { return 1 }).Should(gomega.Equal(2))
			return nil
		}).evaluate(specContext{Context: ctx}, r)
		if ctx.Err() != nil || !IsFailure(err) {
			t.Errorf("got %v (context: %v), want a failure before the check's timeout", err, ctx.Err())
		}
	})
}

// specContext is a SpecContext outside of Ginkgo.
type specContext struct{ context.Context }

func (specContext) SpecReport() ginkgo.SpecReport { return ginkgo.SpecReport{} }

func (specContext) AttachProgressReporter(func() string) func() { return func() {} }

func (s specContext) WrappedContext() context.Context { return s.Context }
