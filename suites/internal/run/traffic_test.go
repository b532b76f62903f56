package run

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// A certificate must not appear to cover load that no check could evaluate.
func TestReportListsUnevaluatedLoad(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	s := newTestRun(t)
	s.plan.required, s.plan.selected = []string{"ACT-01"}, []string{"ACT-01"}
	s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: report.Passed})
	s.results.remark("Reads and writes from outside the cluster are not evaluated")
	s.results.remark("Part of the load was skipped and is not evaluated: transit: permission denied")
	if _, err := s.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, err := report.Load(s.recorder.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Reads and writes from outside the cluster are not evaluated", "not evaluated: transit: permission denied."} {
		if !strings.Contains(strings.Join(r.Reasons, "\n"), want) {
			t.Errorf("the report lacks %q: %q", want, r.Reasons)
		}
	}
}

func TestCleaningUpInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		left := errors.New("the mount is left")
		spec, end := context.WithCancel(t.Context())
		began := time.Now()
		wait := inBackground(spec, time.Hour, func(ctx context.Context) error {
			time.Sleep(time.Minute)
			return cmp.Or(ctx.Err(), left)
		})
		end()
		time.Sleep(40 * time.Second)
		if err := wait(); !errors.Is(err, left) || time.Since(began) != time.Minute {
			t.Errorf("%v after %s, want %v after a minute, although the check that began it is over", err, time.Since(began), left)
		}
		wait = inBackground(t.Context(), time.Hour, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		if err := wait(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("work that hangs ended with %v, want a timeout", err)
		}
	})
}
