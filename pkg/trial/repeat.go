package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Repeat runs the plan for the configured number of trials, evaluates each with evaluate, and adds the median
// and 95th percentile of their times to the report.
//
// A trial that evaluate rejects does not stop the others, because the failure rate is more informative than
// one failure. A trial that cannot run, or from which Vault does not recover, does stop them. Every injected
// fault counts, whatever the state of the machine. If the faulted pod itself became active again, more trials
// run until another pod takes over.
//
// A stop condition, such as a lost write, ends the trials too.
//
// A trial that failed remains a failure of the check if the check later times out or loses the cluster.
func Repeat(ctx context.Context, r *conformance.Case, p Plan, evaluate func(Result) error) ([]Result, error) {
	return onCluster(r).repeat(ctx, p, evaluate)
}

// runner runs the trials of a check. Tests replace the functions that need a cluster.
type runner struct {
	r   *conformance.Case
	run func(ctx context.Context, n int, p Plan) (Result, error)
	// resetBackoff prepares Vault for the next trial.
	resetBackoff func(ctx context.Context, last Result) error
	// reach returns an error if the cluster is unreachable.
	reach func(ctx context.Context) error
	// proven is [conformance.Case.Proven].
	proven func(failure error) error
}

func onCluster(r *conformance.Case) runner {
	return runner{
		r:            r,
		run:          func(ctx context.Context, n int, p Plan) (Result, error) { return Run(ctx, r, n, p) },
		resetBackoff: func(ctx context.Context, last Result) error { return ResetBackoff(ctx, r, last) },
		reach:        func(ctx context.Context) error { return r.Target.Reach(ctx) },
		proven:       r.Proven,
	}
}

func (t runner) repeat(ctx context.Context, p Plan, evaluate func(Result) error) ([]Result, error) {
	results, err := t.collect(ctx, p, evaluate)
	if err != nil {
		t.keepOverrun(results, p.Outage)
	}
	return results, orOverrun(t.r, err, results, p.Outage)
}

// keepFailure makes the failure of a trial's evaluation final. An evaluation may send requests, so its error is not
// final if a cancellation or a lost cluster may have caused it.
func (t runner) keepFailure(ctx context.Context, err error) {
	if conformance.IsFailure(err) && ctx.Err() == nil && t.reach(ctx) == nil {
		_ = t.proven(err)
	}
}

// observer is the type of Plan.Hold and Plan.Return.
type observer = func(context.Context, ActiveFault) error

// keepingFailure returns an observer whose failure is final at once, because the undo and the recovery that follow
// can take minutes. ctx is the trial's context, which outlasts that of Plan.Return.
func (t runner) keepingFailure(ctx context.Context, observe observer) observer {
	if observe == nil {
		return nil
	}
	return func(own context.Context, hit ActiveFault) error {
		err := observe(own, hit)
		if own.Err() == nil {
			t.keepFailure(ctx, err)
		}
		return err
	}
}

// keepOverrun makes an overrun of completed trials final, because a later timeout or lost cluster cannot explain it.
func (t runner) keepOverrun(results []Result, budget time.Duration) {
	if budget > 0 && len(results) > 0 {
		_ = t.proven(heldToBudget(t.r, results, budget, 0))
	}
}

// endedEarly returns the result of a trial that ended with an error. res has only its recorded outage, which a
// cancellation cannot explain, although a lost cluster can.
func (t runner) endedEarly(ctx context.Context, err error, res Result, budget time.Duration) error {
	if ctx.Err() != nil && budget > 0 {
		t.keepFailure(context.WithoutCancel(ctx), heldToBudget(t.r, []Result{res}, budget, 0))
	}
	return orOverrun(t.r, err, []Result{res}, budget)
}

// collect is repeat without regard to the plan's budget.
func (t runner) collect(ctx context.Context, p Plan, evaluate func(Result) error) ([]Result, error) {
	var results []Result
	var errs []error
	defer func() {
		for name, ms := range spread(results) {
			t.r.Measure(name, ms)
		}
	}()
	for n := 1; ; n++ {
		res, err := t.run(ctx, n, p)
		if err != nil {
			return results, JoinErrors(append(errs, err))
		}
		if err := evaluate(res); err != nil {
			errs = append(errs, err)
			t.keepFailure(ctx, err)
		}
		results = append(results, res.withoutEvents())
		if enough(errs, len(results), t.r.Trials) {
			return results, summarizeTrials(errs, len(results))
		}
		if err := t.resetBackoff(ctx, res); err != nil {
			return results, JoinErrors(append(errs, t.r.ObservationError(err)))
		}
	}
}

// orOverrun turns an error that is not a failure into one if the trials so far have exceeded the budget. Callers
// return early on an error, which would otherwise hide the overrun. The median needs all trials, so it is not checked.
func orOverrun(r *conformance.Case, err error, results []Result, budget time.Duration) error {
	if err == nil || conformance.IsFailure(err) || budget <= 0 || len(results) == 0 {
		return err
	}
	if overrun := heldToBudget(r, results, budget, 0); conformance.IsFailure(overrun) {
		return JoinErrors([]error{overrun, err})
	}
	return err
}

// Each evaluates trials that several checks share, and combines the results as Repeat does.
func Each[T any](trials []T, evaluate func(n int, one T) error) error {
	if len(trials) == 0 {
		return errors.New("no trial was run")
	}
	var errs []error
	for i, one := range trials {
		if err := evaluate(i+1, one); err != nil {
			errs = append(errs, err)
		}
	}
	return summarizeTrials(errs, len(trials))
}

// summarizeTrials combines the errors of the trials that did not pass. A failure takes precedence over
// inconclusive trials.
func summarizeTrials(errs []error, trials int) error {
	errs = resolveReelections(errs, trials)
	switch failure := slices.IndexFunc(errs, conformance.IsFailure); {
	case len(errs) == 0:
		return nil
	case trials == 1:
		return errs[0]
	case failure > 0:
		return fmt.Errorf("%d of %d trials did not pass; first conclusive one: %w", len(errs), trials, errs[failure])
	default:
		return fmt.Errorf("%d of %d trials did not pass; first: %w", len(errs), trials, errs[0])
	}
}

// JoinErrors combines the errors of several trials. Only the first failure becomes a finding. The others, which are
// usually its consequences, are included as text.
func JoinErrors(errs []error) error {
	errs = slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return err == nil })
	if slices.ContainsFunc(errs, func(err error) bool { return !isReelected(err) }) {
		errs = slices.DeleteFunc(errs, isReelected) // other trials may settle that one, but not the rest
	}
	failure := slices.IndexFunc(errs, conformance.IsFailure)
	if failure < 0 || len(errs) == 1 {
		return errors.Join(errs...)
	}
	others := slices.Delete(slices.Clone(errs), failure, failure+1)
	return fmt.Errorf("%w\n%v", errs[failure], errors.Join(others...))
}

// Outages runs the plan for the configured number of trials and checks the outages together against the
// plan's budget.
func Outages(ctx context.Context, r *conformance.Case, p Plan, evaluate func(Result) error) error {
	results, err := Repeat(ctx, r, p, evaluate)
	if err != nil {
		return err
	}
	return r.Proven(HeldToBudget(r, results, p.Outage))
}
