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

// valuePlot shows one figure by run, on the same axis as the outages. Dots is SVG path data.
type valuePlot struct{ Name, Latest, Top, Dots string }

// drillPlots returns the recovery time and the age of the backup, unless no run has them.
func drillPlots(runs []*Report) []valuePlot {
	format := func(ms int64) string { return span(float64(ms)) }
	drill := func(r *Report) *Drill { return cmp.Or(r.Drill, &Drill{}) }
	return slices.Concat(
		plotOf(runs, "Recovery time", format, func(r *Report) (int64, bool) { return int64(drill(r).RecoveryMS), drill(r).RecoveryMS > 0 }),
		plotOf(runs, "Backup age", format, func(r *Report) (int64, bool) { return int64(drill(r).AgeMS), !drill(r).Taken.IsZero() }),
	)
}

// sizePlots returns a plot for each part of Vault's size that affects a failover.
func sizePlots(runs []*Report) []valuePlot {
	size := func(r *Report) *Size { return cmp.Or(r.Target.Size, &Size{}) }
	const mounts Quantity = "mounts"
	plots := plotOf(runs, string(mounts), mounts.format, func(r *Report) (int64, bool) { return size(r).TotalMounts(), size(r).Mounts != nil })
	for _, q := range []Quantity{Entities, Leases, Data} {
		plots = append(plots, plotOf(runs, string(q), q.format, func(r *Report) (int64, bool) {
			n, known := size(r).Counts[q]
			return n, known
		})...)
	}
	return plots
}

// plotOf returns one plot, or none if the value was always zero or unknown. A run in which it is unknown has no dot.
func plotOf(runs []*Report, name string, format func(int64) string, value func(*Report) (int64, bool)) []valuePlot {
	top := int64(0)
	for _, r := range runs {
		if n, known := value(r); known {
			top = max(top, n)
		}
	}
	if top == 0 {
		return nil
	}
	plot := valuePlot{Name: name, Top: format(top)}
	for i, r := range runs {
		if n, known := value(r); known {
			plot.Latest = format(n)
			plot.Dots += fmt.Sprintf("M%g %.1fh0", plotX(float64(i), len(runs)), 100-float64(n)/float64(top)*100)
		}
	}
	return []valuePlot{plot}
}
