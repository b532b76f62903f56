package trial

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
)

// recordProven makes the runner report through the result whether it has proven a failure.
func recordProven(trials *runner) *bool {
	proven := false
	trials.proven = func(err error) error {
		proven = proven || conformance.IsFailure(err)
		return err
	}
	return &proven
}

func clusterLost(context.Context) error { return errors.New("no route") }

func TestFailureDuringAFaultIsProvenUnlessAnInterruptionExplainsIt(t *testing.T) {
	r, failure := simulatedCase(1), errors.New("a second pod could be evicted")
	for name, c := range map[string]struct {
		observed             error
		canceled, lost, want bool
	}{
		"failed":       {observed: failure, want: true},
		"passed":       {},
		"inconclusive": {observed: r.Inconclusive("no response")},
		"canceled":     {observed: failure, canceled: true},
		"lost cluster": {observed: failure, lost: true},
	} {
		trials := simulatedRunner(r, nil)
		proven := recordProven(&trials)
		if c.lost {
			trials.reach = clusterLost
		}
		own, cancel := context.WithCancel(t.Context())
		err := trials.keepingFailure(t.Context(), func(context.Context, ActiveFault) error {
			if c.canceled {
				cancel()
			}
			return c.observed
		})(own, ActiveFault{})
		cancel()
		if !errors.Is(err, c.observed) || *proven != c.want {
			t.Errorf("%s: proven is %t (%v), want %t (%v)", name, *proven, err, c.want, c.observed)
		}
	}
	if simulatedRunner(r, nil).keepingFailure(t.Context(), nil) != nil {
		t.Error("a plan without Hold got one, which changes when its fault counts as recovered")
	}
}

func TestMeasuredFailureIsProvenWithoutTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		budget     time.Duration
		open, want bool
	}{
		"within budget":          {budget: time.Minute},
		"over budget":            {budget: time.Second, want: true},
		"no budget":              {},
		"no budget, no recovery": {open: true, want: true},
	} {
		trials := simulatedRunner(&conformance.Case{Budget: c.budget}, nil)
		trials.reach = clusterLost
		proven := recordProven(&trials)
		res := outage(9 * time.Second)
		res.Outage.Open = c.open
		if err := trials.measured([]Result{res}); conformance.IsFailure(err) != c.want || *proven != c.want {
			t.Errorf("%s: proven is %t (%v), want %t", name, *proven, err, c.want)
		}
	}
}

func TestFailedStepIsProvenUnlessAnInterruptionExplainsIt(t *testing.T) {
	failure := errors.New("no standby took over")
	for name, c := range map[string]struct {
		length               time.Duration // of the first step's outage
		evaluated            error
		canceled, lost, want bool
	}{
		"failed":              {length: time.Second, evaluated: failure, want: true},
		"over budget, lost":   {length: 9 * time.Second, lost: true, want: true},
		"passed":              {length: time.Second},
		"canceled evaluation": {length: time.Second, evaluated: failure, canceled: true},
		"lost cluster":        {length: time.Second, evaluated: failure, lost: true},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		trials := simulatedRunner(simulatedCase(2), func(_ context.Context, n int) (Result, error) {
			if n > 1 {
				cancel()
				return Result{}, context.Canceled
			}
			return outage(c.length), nil
		})
		proven := recordProven(&trials)
		if c.lost {
			trials.reach = clusterLost
		}
		plan := func(schedule.Step) Plan { return Plan{Outage: 8 * time.Second} }
		_, err := trials.follow(ctx, []schedule.Step{{N: 1}, {N: 2}}, plan, func(schedule.Step, Result) error {
			if c.canceled {
				cancel()
			}
			return c.evaluated
		})
		cancel()
		if err == nil || *proven != c.want {
			t.Errorf("%s: proven is %t (%v), want %t and an error", name, *proven, err, c.want)
		}
	}
}

func TestNoRecoveryStaysAFailureAfterALaterInterruption(t *testing.T) {
	for name, c := range map[string]struct{ canceled, lost, failure, proven bool }{
		"interrupted after the wait":   {failure: true, proven: true},
		"canceled during the wait":     {canceled: true},
		"cluster lost during the wait": {lost: true, failure: true},
	} {
		trials := simulatedRunner(simulatedCase(1), nil)
		proven := recordProven(&trials)
		ctx, cancel := context.WithCancel(t.Context())
		trials.reach = func(context.Context) error { return ctx.Err() }
		if c.lost {
			trials.reach = clusterLost
		}
		if c.canceled {
			cancel()
		}
		recovery := trials.recoveryResult(ctx, Plan{}, nil, errors.New("no pod is active"))
		cancel()
		err := recovery(Result{})
		if err == nil || conformance.IsFailure(err) != c.failure {
			t.Errorf("%s: got %v, want failure=%t", name, err, c.failure)
		}
		if *proven != c.proven {
			t.Errorf("%s: got proven=%t, want %t", name, *proven, c.proven)
		}
	}
}

func TestOverrunOfTheLastStepSurvivesAnInterruptDuringItsEvaluation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	trials := simulatedRunner(simulatedCase(1), func(context.Context, int) (Result, error) { return outage(39 * time.Second), nil })
	proven := recordProven(&trials)
	plan := func(schedule.Step) Plan { return Plan{Outage: 15 * time.Second} }
	_, err := trials.follow(ctx, []schedule.Step{{N: 1}}, plan, func(schedule.Step, Result) error {
		cancel()
		return trials.r.Inconclusive("%w", ctx.Err())
	})
	if !conformance.IsFailure(err) || !*proven {
		t.Errorf("proven is %t (%v), want a proven failure", *proven, err)
	}
}

func TestOverrunOfAnInterruptedTrialIsProven(t *testing.T) {
	for name, c := range map[string]struct {
		recorded   time.Duration
		lost, want bool
	}{
		"over budget":   {recorded: 39 * time.Second, want: true},
		"within budget": {recorded: 14 * time.Second},
		"lost cluster":  {recorded: 39 * time.Second, lost: true},
	} {
		trials := simulatedRunner(simulatedCase(1), nil)
		proven := recordProven(&trials)
		trials.reach = func(ctx context.Context) error { return ctx.Err() }
		if c.lost {
			trials.reach = clusterLost
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		err := trials.endedEarly(ctx, trials.r.Inconclusive("%w", ctx.Err()), outage(c.recorded), 15*time.Second)
		if err == nil || *proven != c.want {
			t.Errorf("%s: proven is %t (%v), want %t and an error", name, *proven, err, c.want)
		}
	}
}
