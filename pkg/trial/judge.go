package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Repeat runs the plan for the configured number of trials, evaluates each with judge, and adds the median
// and 95th percentile of their times to the report.
//
// A trial that judge rejects does not stop the others, because the failure rate is more informative than
// one failure. A trial that cannot run, or from which Vault does not recover, does stop them. Every injected
// fault counts, whatever the state of the machine. If the faulted pod itself became active again, more trials
// run until another pod takes over.
//
// A trial that failed remains a failure of the check if the check later times out or loses the cluster.
func Repeat(ctx context.Context, r *conformance.Case, p Plan, judge func(Result) error) ([]Result, error) {
	return onCluster(r).repeat(ctx, p, judge)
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

func (t runner) repeat(ctx context.Context, p Plan, judge func(Result) error) ([]Result, error) {
	results, err := t.collect(ctx, p, judge)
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

// collect is repeat without regard to the plan's budget.
func (t runner) collect(ctx context.Context, p Plan, judge func(Result) error) ([]Result, error) {
	var results []Result
	var bad []error
	defer func() {
		for name, ms := range spread(results) {
			t.r.Measure(name, ms)
		}
	}()
	for n := 1; ; n++ {
		res, err := t.run(ctx, n, p)
		if err != nil {
			return results, JoinErrors(append(bad, err))
		}
		if err := judge(res); err != nil {
			bad = append(bad, err)
			t.keepFailure(ctx, err)
		}
		results = append(results, res.withoutEvents())
		if enough(bad, len(results), t.r.Trials) {
			return results, summarizeTrials(bad, len(results))
		}
		if err := t.resetBackoff(ctx, res); err != nil {
			return results, JoinErrors(append(bad, t.r.ObservationError(err)))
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
func Each[T any](trials []T, judge func(n int, one T) error) error {
	if len(trials) == 0 {
		return errors.New("no trial was run")
	}
	var bad []error
	for i, one := range trials {
		if err := judge(i+1, one); err != nil {
			bad = append(bad, err)
		}
	}
	return summarizeTrials(bad, len(trials))
}

// summarizeTrials combines the errors of the trials that did not pass. A failure takes precedence over
// inconclusive trials.
func summarizeTrials(bad []error, trials int) error {
	bad = resolveReelections(bad, trials)
	switch broken := slices.IndexFunc(bad, conformance.IsFailure); {
	case len(bad) == 0:
		return nil
	case trials == 1:
		return bad[0]
	case broken > 0:
		return fmt.Errorf("%d of %d trials did not pass; first conclusive one: %w", len(bad), trials, bad[broken])
	default:
		return fmt.Errorf("%d of %d trials did not pass; first: %w", len(bad), trials, bad[0])
	}
}

// JoinErrors combines the errors of several trials. If one of them is a failure, only that one is wrapped and
// the others are included as text, because any wrapped inconclusive error would make the check
// inconclusive.
func JoinErrors(errs []error) error {
	errs = slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return err == nil })
	if slices.ContainsFunc(errs, func(err error) bool { return !isReelected(err) }) {
		errs = slices.DeleteFunc(errs, isReelected) // other trials may settle that one, but not the rest
	}
	broken := slices.IndexFunc(errs, conformance.IsFailure)
	if broken < 0 || len(errs) == 1 {
		return errors.Join(errs...)
	}
	others := slices.Delete(slices.Clone(errs), broken, broken+1)
	return fmt.Errorf("%w\n%v", errs[broken], errors.Join(others...))
}

// Outages runs the plan for the configured number of trials and checks the outages together against the
// plan's budget.
func Outages(ctx context.Context, r *conformance.Case, p Plan, judge func(Result) error) error {
	results, err := Repeat(ctx, r, p, judge)
	if err != nil {
		return err
	}
	return r.Proven(HeldToBudget(r, results, p.Outage))
}

// HeldToBudget is like WithinBudget, but the result is inconclusive if the budget is exceeded only because
// the machine was overloaded. It also checks the median, if the check has a budget for it.
func HeldToBudget(r *conformance.Case, results []Result, budget time.Duration) error {
	return heldToBudget(r, results, budget, r.Usual)
}

func heldToBudget(r *conformance.Case, results []Result, budget, median time.Duration) error {
	judge := func(results []Result, budget time.Duration) error {
		return errors.Join(WithinBudget(results, budget), checkMedian(results, median))
	}
	err := judge(results, budget)
	if err == nil {
		return nil
	}
	if own := judge(atBest(results), budget); own != nil {
		return unsure(r, own, judge(atBest(results), budget+r.Unsure))
	}
	if r.Unsure > 0 && judge(results, budget+r.Unsure) == nil {
		return unsure(r, err, nil)
	}
	return excused(r, results, err)
}

// checkMedian checks the median outage. It needs at least three trials, because one may be an outlier. Raft can
// transfer leadership to a pod that gets no votes, as often as one time in five after many faults, and only our
// sidecar detects that quickly. Without the sidecar, one fast transfer in five is enough to show that transfers work.
func checkMedian(results []Result, usual time.Duration) error {
	if usual <= 0 || len(results) < 3 {
		return nil
	}
	part, rank := "half", 0.5
	if v := results[0].Vault; HasTraits(v) && !v.Fence && v.Lock() == (target.Lock{}) {
		part, rank = "four fifths", 0.2
	}
	one := report.Rank(byOutage(results), rank)
	if one.Outage.Length() <= usual {
		return nil
	}
	return fmt.Errorf("%s of %d outages lasted %s (%s of %s, %s) or longer, want at most %s%s%s",
		part, len(results), one.lasted(), one.Kind, one.Target, one.ID, usual, describeMilestones(one.Phases), one.slowRecoveryHint())
}

// WithinBudget checks the 95th percentile of the outages against budget. With fewer than twenty trials,
// that is the longest outage.
func WithinBudget(results []Result, budget time.Duration) error {
	if len(results) == 0 {
		return errors.New("no trial was run")
	}
	if budget <= 0 {
		return errors.New("no budget is set for the outage")
	}
	for _, res := range results {
		if err := Ended(res); err != nil {
			return err
		}
	}
	worst := report.Rank(byOutage(results), 0.95)
	if worst.Outage.Length() <= budget {
		return nil
	}
	return fmt.Errorf("after %s (%s of %s), an outage began at %s and lasted %s, budget %s; %d operations failed, first error: %s%s%s",
		worst.ID, worst.Kind, worst.Target, Clock(worst.Outage.Start), worst.lasted(), budget,
		worst.Outage.Failed, worst.Outage.FirstError, describeMilestones(worst.Phases), worst.slowRecoveryHint())
}

// Ended returns an error if requests were still failing at the end of the trial.
func Ended(res Result) error {
	if !res.Outage.Open {
		return nil
	}
	return fmt.Errorf("after %s (%s of %s), requests were still failing when the check ended, %s after the first failure at %s (%s)",
		res.ID, res.Kind, res.Target, Round(res.Outage.Length()), Clock(res.Outage.Start), res.Outage.FirstError)
}

func byOutage(results []Result) []Result {
	return slices.SortedFunc(slices.Values(results), func(a, b Result) int { return int(a.Outage.Length() - b.Outage.Length()) })
}

// milestoneText turns the name of a milestone, which is part of metric names, into words for a message.
var milestoneText = strings.NewReplacer("_", " ", "labelled", "labeled")

// describeMilestones lists when each milestone of the recovery was reached, as the end of a message.
func describeMilestones(p report.Phases) string {
	text := ""
	for _, m := range milestones {
		name, at := milestoneText.Replace(m.name), m.at(p)
		if at == nil {
			text += ", " + name + " not observed"
			continue
		}
		text += fmt.Sprintf(", %s at %.0f ms", name, *at)
	}
	return "; after the injection:" + text[1:]
}

// Round rounds a duration for use in a message.
func Round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

// Clock formats a time for use in a message.
func Clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// Measured is like HeldToBudget for a check that may have no budget for this Vault. Without a budget, it
// requires only that each outage ended. Its failure is final, because it evaluates only completed trials.
func Measured(r *conformance.Case, results []Result) error { return onCluster(r).measured(results) }

func (t runner) measured(results []Result) error {
	if !t.r.MeasuresOnly() {
		return t.proven(HeldToBudget(t.r, results, t.r.Budget))
	}
	return t.proven(Each(results, func(_ int, res Result) error { return Ended(res) }))
}

// RemarkIfNotBypassed adds a remark if an outage ended only because the run undid its fault. The measured
// time is then a lower bound.
func RemarkIfNotBypassed(r *conformance.Case, results []Result) {
	for _, res := range slices.Backward(byOutage(results)) {
		if res.Outage.Failed > 0 && res.Outage.Start.Before(res.Ending) && !res.Outage.End.Before(res.Ending) {
			r.Remark("requests were still failing when the run ended the fault after %s, so the outage of %s is a lower bound",
				res.Ending.Sub(res.At).Round(time.Second), Round(res.Outage.Length()))
			return
		}
	}
}
