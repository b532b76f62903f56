package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// outagePlot shows the outages of one kind of fault by run. Its paths are SVG path data in a square of 100 units.
type outagePlot struct {
	Check, Kind string
	// Latest and BudgetNote describe the last run that injected the fault. Top is the upper end of the scale.
	Latest, BudgetNote, Top string
	// Median and Budget are lines. The others are the dots of the trials.
	Median, Budget, Within, Over, Unreliable string
}

// versionChange marks the first run with another version of Vault or Kubernetes.
type versionChange struct {
	Product, From, To, When string
	X                       float64
}

// plotX returns the position of the run with index i of n, or of a point between two runs.
func plotX(i float64, n int) float64 { return round((i + .5) / float64(n) * 100) }

func versionChanges(runs []*Report) (changes []versionChange) {
	known := map[string]string{}
	for i, r := range runs {
		for _, version := range []fact{{"Vault", r.Target.VaultVersion}, {"Kubernetes", r.Target.KubernetesVersion}} {
			if before := known[version.Name]; before != "" && version.Value != "" && version.Value != before {
				changes = append(changes, versionChange{
					Product: version.Name, From: before, To: version.Value,
					When: r.Started.UTC().Format("2 Jan 2006"), X: plotX(float64(i)-.5, len(runs)),
				})
			}
			known[version.Name] = cmp.Or(version.Value, known[version.Name])
		}
	}
	return changes
}

// outagePlots returns the faults with a budget first. It omits the trials that hit only standbys, and the faults that
// never had a budget or an outage.
func outagePlots(runs []*Report) []outagePlot {
	var budgeted, measured []outagePlot
	type key struct{ check, kind string }
	byRun := map[key][]Trials{}
	for i, r := range runs {
		for _, t := range TrialsOf(without(r.Faults, func(f Fault) bool { return f.Standby })) {
			k := key{t.Check, t.Kind}
			if byRun[k] == nil {
				byRun[k] = make([]Trials, len(runs))
			}
			byRun[k][i] = t
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(byRun), func(a, b key) int {
		return cmp.Or(compareChecks(a.check, b.check), cmp.Compare(a.kind, b.kind))
	}) {
		switch plot := outagePlotOf(byRun[k]); {
		case plot.Budget != "":
			budgeted = append(budgeted, plot)
		case plot.Top != "":
			measured = append(measured, plot)
		}
	}
	return append(budgeted, measured...)
}

func outagePlotOf(byRun []Trials) (plot outagePlot) {
	top := 0.0
	for _, t := range byRun {
		for _, f := range t.Faults {
			top = max(top, f.OutageMS, f.BudgetMS)
		}
	}
	if top == 0 {
		return plot
	}
	point := func(i, ms float64) string { return fmt.Sprintf("%g %.1f", plotX(i, len(byRun)), 100-ms/top*100) }
	var medians []string
	var budget, within, over, unreliable strings.Builder
	for i, t := range byRun {
		if len(t.Faults) == 0 {
			continue
		}
		at := float64(i)
		all, _ := t.outages()
		medians = append(medians, point(at, all.quantile(.5).OutageMS))
		plot.Check, plot.Kind = t.Check, t.Kind
		plot.Latest, plot.BudgetNote = all.summary(), budgetNote(t.budget(), Limits{})
		if t.budget() > 0 {
			budget.WriteString("M" + point(at-.5, t.budget()) + "L" + point(at+.5, t.budget()))
		}
		for _, f := range t.Faults {
			dots := &within
			switch {
			case f.unjudged() || !f.Witnessed():
				dots = &unreliable
			case f.BudgetMS > 0 && (f.OutageMS > f.BudgetMS || f.LowerBound):
				dots = &over
			}
			dots.WriteString("M" + point(at, f.OutageMS) + "h0")
		}
	}
	plot.Top, plot.Median, plot.Budget = span(top), "M"+strings.Join(medians, "L"), budget.String()
	plot.Within, plot.Over, plot.Unreliable = within.String(), over.String(), unreliable.String()
	return plot
}

// sizePlot shows one part of Vault's size by run, on the same axis as the outages. Dots is SVG path data.
type sizePlot struct{ Name, Top, Dots string }

// sizePlots returns a plot for each part that affects a failover, unless it was always zero or unknown.
func sizePlots(runs []*Report) []sizePlot {
	plots := []sizePlot{sizePlotOf(runs, "mounts", func(s *Size) (int64, bool) { return s.TotalMounts(), s.Mounts != nil })}
	for _, q := range []Quantity{Entities, Leases, Data} {
		plots = append(plots, sizePlotOf(runs, q, func(s *Size) (int64, bool) {
			n, known := s.Counts[q]
			return n, known
		}))
	}
	return without(plots, func(p sizePlot) bool { return p.Dots == "" })
}

// sizePlotOf draws no dot for a run in which the value is unknown.
func sizePlotOf(runs []*Report, q Quantity, value func(*Size) (int64, bool)) sizePlot {
	values, top := map[int]int64{}, int64(0)
	for i, r := range runs {
		if r.Target.Size == nil {
			continue
		}
		if n, known := value(r.Target.Size); known {
			values[i], top = n, max(top, n)
		}
	}
	plot := sizePlot{Name: string(q), Top: q.format(top)}
	for i := range runs {
		if n, known := values[i]; known && top > 0 {
			plot.Dots += fmt.Sprintf("M%g %.1fh0", plotX(float64(i), len(runs)), 100-float64(n)/float64(top)*100)
		}
	}
	return plot
}
