package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
)

// Followed is the outcome of a schedule.
type Followed struct {
	Results []Result // of the steps that could be evaluated, in order
	LeftOut []error  // why the other steps were skipped
}

// Follow runs and evaluates one trial for each step of a schedule, and adds the median and 95th percentile
// of their times to the report. Each step starts only when Vault is healthy again.
//
// Neither a trial that evaluate rejects nor a fault that the cluster does not support stops the schedule. A
// trial from which Vault does not recover does. A step is skipped if the machine stays overloaded before its
// injection.
func Follow(
	ctx context.Context, r *conformance.Case, steps []schedule.Step, plan func(schedule.Step) Plan,
	evaluate func(schedule.Step, Result) error,
) (Followed, error) {
	t := onCluster(r)
	t.resetBackoff = func(ctx context.Context, _ Result) error { return resetAllBackoffs(ctx, r) }
	return t.follow(ctx, steps, plan, evaluate)
}

// errFollowed ends a schedule after its last required step.
var errFollowed = errors.New("the schedule is complete")

func (t runner) follow(
	ctx context.Context, steps []schedule.Step, plan func(schedule.Step) Plan, evaluate func(schedule.Step, Result) error,
) (Followed, error) {
	t.r.Trials = len(steps) // each step is reported as a trial
	var f Followed
	var errs []error
	var budget time.Duration // the longest of any step
	var budgeted []Result    // another step's budget does not apply to a step without one
	err := schedule.Run(ctx, steps, func(ctx context.Context, s schedule.Step) error {
		p := plan(s)
		budget = max(budget, p.Outage)
		res, err := t.run(ctx, s.N, p)
		switch {
		case errors.Is(err, fault.ErrUnavailable), errors.Is(err, errNotAdmitted):
			t.r.Note("skipped %s: %v", s, err)
			f.LeftOut = append(f.LeftOut, err)
		case err != nil:
			return err
		default:
			if err := evaluate(s, res); err != nil {
				err = fmt.Errorf("%s: %w", s, err)
				errs = append(errs, err)
				t.keepFailure(ctx, err)
			}
			f.Results = append(f.Results, res.withoutEvents())
			if p.Outage > 0 {
				budgeted = append(budgeted, res.withoutEvents())
			}
		}
		done := len(f.Results) + len(f.LeftOut)
		// Spare steps run only while more than half of the steps were skipped.
		if done == len(steps) || steps[done].Spare && 2*len(f.LeftOut) <= done {
			return errFollowed
		}
		return t.r.ObservationError(t.resetBackoff(ctx, res))
	})
	for name, ms := range spread(f.Results) {
		t.r.Measure(name, ms)
	}
	if err == nil || errors.Is(err, errFollowed) {
		err = summarizeTrials(errs, len(f.Results)+len(f.LeftOut))
	} else {
		err = JoinErrors(append(errs, err))
	}
	if err != nil {
		t.keepOverrun(budgeted, budget)
	}
	return f, orOverrun(t.r, err, budgeted, budget)
}
