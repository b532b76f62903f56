package report

import (
	"cmp"
	"fmt"
	"slices"
)

// trialsView is a part of the table of faults: the trials of one kind of fault.
type trialsView struct {
	Trials
	Tone   string
	Only   bool // there is one trial, and so no spread
	Outage outageView
	Phases []phaseView // medians over the trials that reached them
	Lost   int
	// Witnessed means that every trial has a witness. Proved states how many do.
	Witnessed bool
	Proved    string
	Rows      []faultView
}

// outageView shows how long clients were not served.
type outageView struct {
	Median, P95, Max     string
	Budget               string
	DefaultClient        string  // empty if it was not measured
	Failed, ClientFailed string  // requests of the prober and the default client; empty if they were not counted
	Measured             bool    // there was an outage, and no budget applies to it
	Limit                float64 // position of the budget on the scale, in percent
	Dots                 []dot
}

// dot is one trial on the scale.
type dot struct {
	ID   string
	At   float64 // percent
	Tone string
	Says string
}

// faultView is one trial.
type faultView struct {
	Fault
	Tone   string
	Outage string
	Client string // the default client's outage; empty if it was not measured
	Phases []phaseView
	Seen   string // time from the injection to the witness
	Lasted string // how long the fault was in effect; empty if it never ended
}

type phaseView struct {
	Name string
	At   string // empty when not seen
}

// trialViews prepares the faults for the table. All dots share one scale, so that they are comparable.
func trialViews(faults []Fault) []trialsView {
	scale := 1.0
	for _, f := range faults {
		scale = max(scale, f.OutageMS, f.BudgetMS)
	}
	var views []trialsView
	for _, t := range trialsByRole(faults) {
		views = append(views, trialsViewOf(t, scale))
	}
	return views
}

// problemsFirst sorts the faults: those with a problem, then those with a budget, then the others.
func problemsFirst(views []trialsView, checks []Check) []trialsView {
	rank := func(v trialsView) int {
		failed := slices.ContainsFunc(checks, func(c Check) bool {
			return c.ID == v.Check && (c.Status == Failed || c.Status == Inconclusive)
		})
		switch {
		case failed || v.Tone == "bad" || v.Lost > 0:
			return 0
		case v.budget() > 0 && !v.Faults[0].Standby:
			return 1
		case v.budget() > 0:
			return 2
		default:
			return 3
		}
	}
	slices.SortStableFunc(views, func(a, b trialsView) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), compareChecks(a.Check, b.Check))
	})
	return views
}

func trialsViewOf(t Trials, scale float64) trialsView {
	v := trialsView{Trials: t, Tone: t.tone(), Only: len(t.Faults) == 1}
	times := map[string][]float64{}
	proved, budget := 0, t.budget()
	for _, f := range t.Faults {
		row := faultViewOf(f)
		v.Rows = append(v.Rows, row)
		v.Lost += f.AckedWritesLost
		v.Outage.Dots = append(v.Outage.Dots, dot{ID: f.ID, At: round(f.OutageMS / scale * 100), Tone: row.Tone, Says: f.ID + ": " + row.Outage})
		for _, m := range f.Milestones() {
			if m.MS != nil {
				times[m.Name] = append(times[m.Name], *m.MS)
			}
		}
		if f.Witnessed() {
			proved++
		}
	}
	prober, client := t.outages()
	v.Outage.Median, v.Outage.P95 = outageText(prober.quantile(.5)), outageText(prober.quantile(.95))
	v.Outage.Max, v.Outage.DefaultClient = outageText(prober.quantile(1)), client.summary()
	v.Outage.Failed, v.Outage.ClientFailed = prober.failed(), client.failed()
	v.Outage.Measured = budget == 0 && prober.quantile(1).OutageMS > 0
	if budget > 0 {
		v.Outage.Budget, v.Outage.Limit = span(budget)+t.limits().suffix(), round(budget/scale*100)
	}
	for _, m := range t.Faults[0].Milestones()[1:] {
		phase := phaseView{Name: m.Name}
		if ms := times[m.Name]; len(ms) > 0 {
			phase.At = span(SpreadOf(ms).Median)
		}
		v.Phases = append(v.Phases, phase)
	}
	v.Proved = fmt.Sprintf("%d of %d confirmed%s", proved, len(t.Faults), t.unreliable())
	v.Witnessed = proved == len(t.Faults)
	if !v.Witnessed {
		v.Tone = "bad"
	}
	return v
}

func (f Fault) unjudged() bool { return f.Unjudged != "" }

func faultViewOf(f Fault) faultView {
	v := faultView{Fault: f, Outage: outageText(f.outage())}
	if f.DefaultClient != nil {
		v.Client = outageText(*f.DefaultClient)
	}
	if f.BudgetMS > 0 && !f.unjudged() {
		v.Tone = toneOf(f.OutageMS <= f.BudgetMS && !f.LowerBound)
	}
	for _, p := range f.Phases.list() {
		phase := phaseView{Name: p.name}
		if p.at != nil {
			phase.At = span(*p.at)
		}
		v.Phases = append(v.Phases, phase)
	}
	if f.Witnessed() && !f.WitnessedAt.IsZero() {
		v.Seen = span(float64(f.WitnessedAt.Sub(f.InjectedAt).Microseconds()) / 1000)
	}
	if !f.RecoveredAt.IsZero() {
		v.Lasted = span(float64(f.RecoveredAt.Sub(f.InjectedAt).Microseconds()) / 1000)
	}
	return v
}

func outageText(o ClientOutage) string {
	if o.OutageMS == 0 {
		return "none"
	}
	return o.text()
}
