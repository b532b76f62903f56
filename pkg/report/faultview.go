package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// trialsView is a part of the table of faults: the trials of one kind of fault.
type trialsView struct {
	Trials
	Tone    string
	Outage  outageView
	Figures []fact // the columns that follow the budget; a value is empty if it was not measured
	// Open means that the trials are few, or that one was slow or failed.
	Open bool
	Lost int
	// Witnessed means that every trial has a witness. Proved states how many do.
	Witnessed bool
	Proved    string
	Rows      []faultView
}

// outageView shows how long clients were not served.
type outageView struct {
	Median, Max    string
	Budget, Limits string
	Measured       bool    // there was an outage, and no budget applies to it
	Limit          float64 // position of the budget on the scale, in percent
	Dots           []dot
}

// dot is one trial on the scale.
type dot struct {
	At   float64 // percent
	Tone string
	Says string
}

// faultView is one trial.
type faultView struct {
	Fault
	Name, Tone      string
	Outage          string
	Figures         []fact // times after the injection
	ClientOutage    string
	Bar             []barPart
	Summary         string
	KeyLines, Lines []lineView
}

// barPart is one stage of the outage in the bar of a trial.
type barPart struct {
	Stage   Stage
	Took    string
	Percent float64
}

// Name returns the stage for display. Within an outage, the recovery is the time that no failover explains.
func (p barPart) Name() string {
	if p.Stage == StageRecovery {
		return "other"
	}
	return string(p.Stage)
}

// scales are the milliseconds that fill the strip of dots and a bar. All faults share them, so that they are comparable.
type scales struct{ dots, bars float64 }

// trialViews prepares the faults for the table.
func trialViews(faults []Fault) []trialsView {
	scale := scales{1, 1}
	for _, f := range faults {
		scale = scales{max(scale.dots, f.OutageMS, f.BudgetMS), max(scale.bars, f.OutageMS)}
	}
	var views []trialsView
	names := faultNamesIn(faults)
	for _, t := range trialsByRole(faults) {
		views = append(views, trialsViewOf(t, scale, names))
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

// maxOpenTrials is how many trials of a fault the page shows without a click.
const maxOpenTrials = 5

func trialsViewOf(t Trials, scale scales, names *strings.Replacer) trialsView {
	v := trialsView{Trials: t, Tone: t.tone(), Open: len(t.Faults) <= maxOpenTrials, Figures: t.figures()}
	proved, budget := 0, t.budget()
	for _, f := range t.Faults {
		row := faultViewOf(f, scale.bars)
		row.Name = names.Replace(f.ID)
		v.Rows, v.Open = append(v.Rows, row), v.Open || row.Summary != ""
		v.Lost += f.AckedWritesLost
		v.Outage.Dots = append(v.Outage.Dots, dot{At: round(f.OutageMS / scale.dots * 100), Tone: row.Tone, Says: row.Name + ": " + row.Outage})
		if f.Witnessed() {
			proved++
		}
	}
	prober, _ := t.outages()
	v.Outage.Median, v.Outage.Max = outageText(prober.quantile(.5)), outageText(prober.quantile(1))
	v.Outage.Measured = budget == 0 && prober.quantile(1).OutageMS > 0
	if budget > 0 {
		v.Outage.Budget, v.Outage.Limit = span(budget), round(budget/scale.dots*100)
		v.Outage.Limits = t.limits().suffix()
	}
	v.Proved = fmt.Sprintf("%d of %d confirmed%s", proved, len(t.Faults), t.unreliable())
	v.Witnessed = proved == len(t.Faults)
	if !v.Witnessed {
		v.Tone = "bad"
	}
	return v
}

func (f Fault) unjudged() bool { return f.Unjudged != "" }

func (t Trials) figures() []fact {
	var election, loading []float64
	for _, f := range t.Faults {
		if f.ElectionMS != nil && (len(f.intervals()) > 0 || f.OutageMS == 0) { // an older report has no shares
			total := totalsOf(f.outagePeriods())
			election, loading = append(election, total[StageElection]), append(loading, total[StageLoading])
		}
	}
	var elected, loaded, longest string
	prober, client := t.outages()
	if len(loading) > 0 && prober.quantile(.5).OutageMS > 0 {
		elected, loaded = span(SpreadOf(election).Median), span(SpreadOf(loading).Median)
	}
	if len(client) > 0 {
		longest = outageText(client.quantile(1))
	}
	return []fact{{"election", elected}, {"loading", loaded}, {"failed requests", prober.failed()}, {"default client", longest}}
}

// faultViewOf draws the bar so that scale milliseconds fill it.
func faultViewOf(f Fault, scale float64) faultView {
	v := faultView{Fault: f, Outage: outageText(f.outage()), Summary: f.diagnosis().Summary}
	v.KeyLines, v.Lines = f.lines(true), f.lines(false)
	if f.BudgetMS > 0 && !f.unjudged() {
		v.Tone = toneOf(f.OutageMS <= f.BudgetMS && !f.LowerBound)
	}
	for _, p := range f.outagePeriods() {
		v.Bar = append(v.Bar, barPart{p.stage, span(p.ms), round(p.ms / scale * 100)})
	}
	if len(f.intervals()) > 0 {
		v.Figures = append(v.Figures, fact{"outage began", span(f.sinceInjection(f.intervals()[0].Start))})
	}
	if decision := f.diagnosis().Decision; decision != nil {
		v.Figures = append(v.Figures, fact{"sidecar decided", span(decision.AtMS)})
	}
	for _, p := range f.Phases.list() {
		if p.MS != nil {
			v.Figures = append(v.Figures, fact{p.Name, span(*p.MS)})
		}
	}
	if f.Witnessed() && !f.WitnessedAt.IsZero() {
		v.Figures = append(v.Figures, fact{"witnessed", span(f.sinceInjection(f.WitnessedAt))})
	}
	if !f.RecoveredAt.IsZero() {
		v.Figures = append(v.Figures, fact{"fault ended", span(f.sinceInjection(f.RecoveredAt))})
	}
	if f.DefaultClient != nil {
		v.ClientOutage = outageText(*f.DefaultClient)
	}
	return v
}

func outageText(o ClientOutage) string {
	if o.OutageMS == 0 {
		return "none"
	}
	return o.text()
}
