package trial

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestFollowSkipsOnlyStepsWithoutAnInjection(t *testing.T) {
	r := simulatedCase(3)
	overloaded, broken, lost := r.Overloaded("the machine stalled"), errors.New("broken"), r.Inconclusive("no witness")
	for name, c := range map[string]struct {
		runs, evaluated  map[int]error // by the number of the trial
		outage           time.Duration
		trials           []int
		results, leftOut int
		want             report.Status
	}{
		"all pass":                        {trials: []int{1, 2, 3}, results: 3, want: report.Passed},
		"overloaded before the injection": {runs: map[int]error{2: r.Overloaded("%w", errNotAdmitted)}, trials: []int{1, 2, 3}, results: 2, leftOut: 1, want: report.Passed},
		"overloaded during the fault":     {runs: map[int]error{2: overloaded}, trials: []int{1, 2}, results: 1, want: report.Inconclusive},
		"an overrun while overloaded":     {evaluated: map[int]error{2: overloaded}, trials: []int{1, 2, 3}, results: 3, want: report.Inconclusive},
		"a failure":                       {evaluated: map[int]error{2: broken}, trials: []int{1, 2, 3}, results: 3, want: report.Failed},
		"an unsupported fault":            {runs: map[int]error{2: fmt.Errorf("%w: no zone", fault.ErrUnavailable)}, trials: []int{1, 2, 3}, results: 2, leftOut: 1, want: report.Passed},
		"an error":                        {runs: map[int]error{2: lost}, trials: []int{1, 2}, results: 1, want: report.Inconclusive},
		"an overrun, then an error":       {runs: map[int]error{2: lost}, outage: time.Minute, trials: []int{1, 2}, results: 1, want: report.Failed},
	} {
		var trials []int
		f, err := simulatedRunner(r, func(_ context.Context, n int) (Result, error) {
			trials = append(trials, n)
			return outage(c.outage), c.runs[n]
		}).follow(t.Context(), []schedule.Step{{N: 1}, {N: 2}, {N: 3}},
			func(schedule.Step) Plan { return Plan{Outage: time.Second} },
			func(s schedule.Step, _ Result) error { return c.evaluated[s.N] })
		if statusOf(err) != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
		if !slices.Equal(trials, c.trials) {
			t.Errorf("%s: ran trials %v, want %v", name, trials, c.trials)
		}
		if len(f.Results) != c.results || len(f.LeftOut) != c.leftOut {
			t.Errorf("%s: %d results and %d skipped, want %d and %d", name, len(f.Results), len(f.LeftOut), c.results, c.leftOut)
		}
	}
}

func TestAStepWithoutABudgetIsNotHeldToAnother(t *testing.T) {
	r := simulatedCase(2)
	errs := map[int]error{2: r.Inconclusive("halted")}
	_, err := simulatedRunner(r, func(_ context.Context, n int) (Result, error) { return outage(time.Minute), errs[n] }).follow(
		t.Context(), []schedule.Step{{N: 1}, {N: 2}},
		func(s schedule.Step) Plan { return Plan{Outage: time.Duration(s.N-1) * time.Second} },
		func(schedule.Step, Result) error { return nil })
	if statusOf(err) != report.Inconclusive {
		t.Errorf("got %v, want an inconclusive result", err)
	}
}

func statusOf(err error) report.Status {
	switch {
	case err == nil:
		return report.Passed
	case conformance.IsFailure(err):
		return report.Failed
	}
	return report.Inconclusive
}

func TestSpareStepsReplaceSkippedOnes(t *testing.T) {
	walk := schedule.Walk{Kinds: []schedule.Kind{{Name: "any"}}, Targets: []string{"vault-0"}, Faults: 2, Spare: 4, Length: time.Minute}
	steps, err := walk.Plan(rand.New(rand.NewPCG(1, 1)))
	if err != nil || steps[1].Spare || !steps[2].Spare || steps[5].At != steps[1].At {
		t.Fatalf("got %+v (%v), want two steps, and spare ones that are due at once", steps, err)
	}
	for i := range steps {
		steps[i].At = 0
	}
	for skipped, want := range map[int]int{0: 2, 1: 2, 2: 4, 6: 6} {
		f, err := simulatedRunner(simulatedCase(1), func(_ context.Context, n int) (Result, error) {
			if n <= skipped {
				return Result{}, fault.ErrUnavailable
			}
			return outage(0), nil
		}).follow(t.Context(), steps, func(schedule.Step) Plan { return Plan{} }, func(schedule.Step, Result) error { return nil })
		if err != nil || len(f.LeftOut) != skipped || len(f.Results) != want-skipped {
			t.Errorf("with %d unsupported faults, got %d results and %d skipped (%v), want %d steps", skipped, len(f.Results), len(f.LeftOut), err, want)
		}
	}
}
