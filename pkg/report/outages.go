package report

import (
	"cmp"
	"slices"
	"strconv"
)

// outages holds one client's outages in a group of trials, shortest first. It includes trials with unreliable timing,
// because those are the longest ones.
type outages []ClientOutage

func (f Fault) outage() ClientOutage {
	return ClientOutage{OutageMS: f.OutageMS, LowerBound: f.LowerBound, FailedRequests: f.FailedRequests}
}

// outages returns the outages of the prober, and those of the default client where it was measured.
func (t Trials) outages() (prober, defaultClient outages) {
	for _, f := range t.Faults {
		prober = append(prober, f.outage())
		if f.DefaultClient != nil {
			defaultClient = append(defaultClient, *f.DefaultClient)
		}
	}
	for _, all := range []outages{prober, defaultClient} {
		slices.SortFunc(all, func(a, b ClientOutage) int { return cmp.Compare(a.OutageMS, b.OutageMS) })
	}
	return prober, defaultClient
}

// quantile is a lower bound if any outage up to it is one, because that outage might have been the longest.
func (all outages) quantile(q float64) ClientOutage {
	one := Rank(all, q)
	one.LowerBound = slices.ContainsFunc(all, func(o ClientOutage) bool { return o.LowerBound && o.OutageMS <= one.OutageMS })
	return one
}

// summary returns the median and the longest outage, or "" if there are none.
func (all outages) summary() string {
	switch len(all) {
	case 0:
		return ""
	case 1:
		return all[0].text()
	default:
		return "median " + all.quantile(.5).text() + ", longest " + all.quantile(1).text()
	}
}

// failed returns the number of failed requests, or "" unless every trial counted them.
func (all outages) failed() (text string) {
	sum := 0
	for _, o := range all {
		if o.FailedRequests == nil {
			return ""
		}
		sum += *o.FailedRequests
		text = strconv.Itoa(sum)
	}
	return text
}

func (o ClientOutage) text() string {
	if o.LowerBound {
		return "≥ " + span(o.OutageMS)
	}
	return span(o.OutageMS)
}

// budget returns the budget of the trials in milliseconds, or 0 if they have none.
func (t Trials) budget() (ms float64) {
	for _, f := range t.Faults {
		ms = max(ms, f.BudgetMS)
	}
	return ms
}

// limits returns the limits that apply in addition to the budget.
func (t Trials) limits() Limits {
	return slices.MaxFunc(t.Faults, func(a, b Fault) int {
		return cmp.Or(cmp.Compare(a.MedianBudgetMS, b.MedianBudgetMS), cmp.Compare(a.InconclusiveMS, b.InconclusiveMS))
	}).Limits
}

// overBudget reports whether the prober's outages miss a budget.
func (t Trials) overBudget() bool {
	all, _ := t.outages()
	return t.budget() > 0 && (all.quantile(.95).OutageMS > t.budget() || all.quantile(1).LowerBound)
}

// reliable returns the trials whose timing counts.
func (t Trials) reliable() Trials {
	t.Faults = slices.DeleteFunc(slices.Clone(t.Faults), Fault.unjudged)
	return t
}

// unreliable counts the other trials, as the end of a line.
func (t Trials) unreliable() string {
	if n := len(t.Faults) - len(t.reliable().Faults); n > 0 {
		return ", " + strconv.Itoa(n) + " with unreliable timing"
	}
	return ""
}

// tone is empty without a budget, and if only trials with unreliable timing miss it.
func (t Trials) tone() string {
	if t.budget() == 0 || t.overBudget() && !t.reliable().overBudget() {
		return ""
	}
	return toneOf(!t.overBudget())
}

// Limits are the limits that apply in addition to a budget, in milliseconds. Each is 0 if it does not apply.
type Limits struct {
	// MedianBudgetMS limits the median outage. MedianNoiseMS is the margin above a built-in limit that counts as noise.
	MedianBudgetMS float64 `json:"medianBudgetMs,omitempty"`
	MedianNoiseMS  float64 `json:"medianNoiseMs,omitempty"`
	// InconclusiveMS is the margin above the budget in which an outage is inconclusive instead of a failure.
	InconclusiveMS float64 `json:"inconclusiveMs,omitempty"`
}

// suffix returns the text that follows the budget wherever it is printed.
func (l Limits) suffix() (text string) {
	if l.InconclusiveMS > 0 {
		text += ", inconclusive for " + span(l.InconclusiveMS) + " more"
	}
	if l.MedianBudgetMS > 0 {
		text += ", median " + span(l.MedianBudgetMS)
	}
	if l.MedianNoiseMS > 0 {
		text += " + " + span(l.MedianNoiseMS) + " noise"
	}
	return text
}

// budgetNote ends a progress line. It is empty without a budget.
func budgetNote(ms float64, l Limits) string {
	if ms <= 0 {
		return ""
	}
	return " (budget " + span(ms) + l.suffix() + ")"
}
