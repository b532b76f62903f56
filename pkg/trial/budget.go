package trial

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// HeldToBudget is like withinBudget, but the result is inconclusive if the budget is exceeded only because
// the machine was overloaded. It also checks the median, if the check has a budget for it.
func HeldToBudget(r *conformance.Case, results []Result, budget time.Duration) error {
	return heldToBudget(r, results, budget, r.MedianBudget)
}

func heldToBudget(r *conformance.Case, results []Result, budget, median time.Duration) error {
	evaluate := func(results []Result, budget time.Duration) error {
		return errors.Join(withinBudget(results, budget), checkMedian(results, median, r.Noise))
	}
	err := evaluate(results, budget)
	if err == nil {
		if exact := checkMedian(results, median, 0); exact != nil {
			r.Warn("the median outage is over its limit, but the trials do not show that beyond noise: %v", exact)
		}
		return nil
	}
	if unexplained := evaluate(atBest(results), budget); unexplained != nil {
		return inconclusiveIfMultiplierUnknown(r, unexplained, evaluate(atBest(results), budget+r.Unsure))
	}
	if r.Unsure > 0 && evaluate(results, budget+r.Unsure) == nil {
		return inconclusiveIfMultiplierUnknown(r, err, nil)
	}
	return inconclusiveIfOverloaded(r, results, err)
}

// checkMedian checks the median outage. It needs at least three trials, because one may be an outlier.
//
// With a margin for noise, it is a sign test: more than four fifths of the trials must exceed the limit plus the margin,
// which a true median within that sum causes in at most one run of 8. The margin is fixed, so overload never helps.
// A Vault without our sidecar always gets that rank. Raft can transfer leadership to a pod that gets no votes, as often
// as one time in five after many faults, and only the sidecar detects that quickly.
func checkMedian(results []Result, medianLimit, noise time.Duration) error {
	results = withoutStandbys(results)
	if medianLimit <= 0 || len(results) < 3 {
		return nil
	}
	part, rank := "half", 0.5
	limit := medianLimit.String()
	if v := results[0].Vault; noise > 0 || hasTraits(v) && !v.Fence && v.Lock() == (target.Lock{}) {
		part, rank = "four fifths", 0.2
	}
	if noise > 0 {
		limit = fmt.Sprintf("%s at the median, plus %s of noise", medianLimit, noise)
	}
	ranked := report.Rank(byOutage(results), rank)
	if ranked.Outage.Length() <= medianLimit+noise {
		return nil
	}
	return fmt.Errorf("%s of %d outages lasted %s (%s of %s, %s) or longer, want at most %s%s%s",
		part, len(results), ranked.lasted(), ranked.Kind, ranked.Target, ranked.ID, limit,
		describeMilestones(ranked.Phases), ranked.slowRecoveryHint())
}

// withinBudget checks the 95th percentile of the outages against budget. With fewer than twenty trials,
// that is the longest outage. An outage that only the undo ended never meets a budget.
func withinBudget(results []Result, budget time.Duration) error {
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
		// An overloaded machine explains such an outage only if the rest of it is within the budget.
		if res.Outage.CutShort && (res.deducted == 0 || res.Outage.Length() > budget) {
			return fmt.Errorf("during %s (%s of %s), clients were not served until the run undid the fault: "+
				"the outage lasted at least %s, budget %s; first error: %s%s%s", res.ID, res.Kind, res.Target, res.lasted(),
				budget, res.Outage.FirstError, describeMilestones(res.Phases), res.slowRecoveryHint())
		}
	}
	worst := report.Rank(byOutage(results), 0.95)
	if worst.Outage.Length() <= budget {
		return nil
	}
	return fmt.Errorf("after %s (%s of %s), an outage began at %s and lasted %s, budget %s; %s%s%s",
		worst.ID, worst.Kind, worst.Target, Clock(worst.Outage.Start), worst.lasted(), budget,
		worst.Outage.Describe(), describeMilestones(worst.Phases), worst.slowRecoveryHint())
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
		name := milestoneText.Replace(m.name)
		at := m.at(p)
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
		if res.Outage.CutShort {
			r.Remark("requests were still failing when the run ended the fault after %s, so the outage of %s is a lower bound",
				res.Ending.Sub(res.At).Round(time.Second), Round(res.Outage.Length()))
			return
		}
	}
}

// inconclusiveIfMultiplierUnknown makes a budget overrun inconclusive if this Vault's performance_multiplier is
// unknown and the time is within the budget for raft's default value.
func inconclusiveIfMultiplierUnknown(r *conformance.Case, overrun, overrunWithDefault error) error {
	if r.Unsure == 0 || overrunWithDefault != nil {
		return overrun
	}
	return r.Inconclusive("%w; but %s", overrun, hiddenMultiplier(r.Traits))
}

func hiddenMultiplier(t target.Traits) string {
	return fmt.Sprintf("this is within the budget for raft's default performance_multiplier of %d, and this Vault's value is unknown (%s)",
		t.Multiplier(), t.Unknown[target.TraitMultiplier])
}
