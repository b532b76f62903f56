package run

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestEvaluateRunsSeveralTimesWithoutGinkgo(t *testing.T) {
	withCatalogue(t)
	var result func(context.Context) error
	var steps []string
	checks := checksNamed("RES-01", "OPS-01")
	checks[1].Last = true
	customIt(checks[0], conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
		r.DeferCleanup(func(ctx context.Context) error { steps = append(steps, "undo"); return ctx.Err() })
		return result(ctx)
	})
	customIt(checks[1], conformance.Conformance, func(ginkgo.SpecContext, *conformance.Case) error { steps = append(steps, "last"); return nil })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, c := range []struct {
		result  func(context.Context) error
		steps   string
		verdict report.Verdict
	}{
		{context.Context.Err, "undo last", report.Certified},
		{func(context.Context) error { return errors.New("sealed") }, "undo last", report.NotCertified},
		{func(ctx context.Context) error { cancel(); <-ctx.Done(); return nil }, "undo", report.VerdictInconclusive},
	} {
		opts := conformance.DefaultOptions()
		opts.Profile = DefaultProfile
		opts.Artifacts, opts.Out, opts.Yes = t.TempDir(), io.Discard, true
		result, steps = c.result, nil
		u := &suite{limit: ctx, setUp: func(s *runner, _ context.Context) error { s.bundleOnce.Do(func() {}); return nil }}
		r, err := u.evaluate(ctx, opts)
		if err != nil {
			t.Fatal(err)
		}
		if r.Verdict != c.verdict || strings.Join(steps, " ") != c.steps {
			t.Errorf("got %s after %q, want %s after %q", r.Verdict, steps, c.verdict, c.steps)
		}
	}
}
