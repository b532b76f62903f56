package report

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// Trials groups the faults of one kind that one check injected.
type Trials struct {
	Check, Kind string
	Faults      []Fault // in the order in which they were injected
}

// TrialsOf groups faults by check and kind, and sorts the groups by the same keys.
func TrialsOf(faults []Fault) []Trials {
	var all []Trials
	for _, same := range groupBy(inTime(faults), func(f Fault) [2]string { return [2]string{f.Check, f.Kind} }) {
		all = append(all, Trials{same[0].Check, same[0].Kind, same})
	}
	slices.SortStableFunc(all, func(a, b Trials) int {
		return cmp.Or(cmp.Compare(a.Check, b.Check), cmp.Compare(a.Kind, b.Kind))
	})
	return all
}

// ByRole separates the trials that hit the active pod, which come first, from those that hit only standbys. The latter
// rarely cause an outage, so a common median would hide the former. No result is empty.
func (t Trials) ByRole() (parts []Trials) {
	for _, faults := range groupBy(t.Faults, func(f Fault) bool { return f.Standby }) {
		parts = append(parts, Trials{t.Check, t.Kind, faults})
	}
	slices.SortFunc(parts, func(a, b Trials) int { return trueFirst(!a.Faults[0].Standby, !b.Faults[0].Standby) })
	return parts
}

// trialsByRole returns the groups of trials for display. If a kind of fault hit both roles, Kind names the role.
func trialsByRole(faults []Fault) []Trials {
	var all []Trials
	for _, t := range TrialsOf(faults) {
		parts := t.ByRole()
		if len(parts) == 2 {
			parts[0].Kind += " (active)"
			parts[1].Kind += " (standby)"
		}
		all = append(all, parts...)
	}
	return all
}

// Witnessed reports whether a witness confirmed that the fault took effect.
func (f Fault) Witnessed() bool { return strings.TrimSpace(f.Witness) != "" }

// Milestone is one timing of a fault in milliseconds: the outage, or a phase measured from the injection. MS is nil
// if it was not observed or does not apply.
type Milestone struct {
	Name string
	MS   *float64
}

// Milestones returns the outage, followed by the phases in their usual order.
func (f Fault) Milestones() []Milestone {
	return append([]Milestone{{"outage", &f.OutageMS}}, f.Phases.list()...)
}

// list returns all phases in the order in which they usually happen.
func (p Phases) list() []Milestone {
	return []Milestone{
		{"detected", p.Detected}, {"elected", p.Elected}, {"labelled", p.Labelled},
		{"routed", p.Routed}, {"first write", p.FirstWrite}, {"unsealed", p.Unsealed},
	}
}

// Spread summarizes a set of timings in milliseconds.
type Spread struct {
	N                int
	Median, P95, Max float64
}

// SpreadOf computes nearest-rank quantiles, so each is one of the values. With fewer than 20 values, the 95th
// percentile is the maximum.
func SpreadOf(ms []float64) Spread {
	sorted := slices.Sorted(slices.Values(ms))
	if len(sorted) == 0 {
		return Spread{}
	}
	return Spread{N: len(sorted), Median: Rank(sorted, .5), P95: Rank(sorted, .95), Max: sorted[len(sorted)-1]}
}

// Rank returns the nearest-rank q-quantile of sorted, which must not be empty.
func Rank[T any](sorted []T, q float64) T {
	return sorted[max(0, int(math.Ceil(q*float64(len(sorted))))-1)]
}
