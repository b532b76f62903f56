package baseline

import (
	"cmp"
	"math"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// windows are the numbers of latest runs that are tested together. One run shows a large slowdown at once, and five
// have enough trials to show a smaller one in a single fault.
var windows = []int{1, 2, 5}

const (
	// leastReferenceRuns keeps one unusually fast run from being the reference.
	leastReferenceRuns = 3
	// leastRatio is the smallest increase of the median that is reported.
	leastRatio = 1.2
	// trendLevel is the significance level of one window against one reference: once for all faults together, and once
	// for the family of single faults. The tests overlap, so the total rate of false alarms comes from a simulation.
	trendLevel = 0.002
)

// comparison holds the outages of one fault in the latest runs and in a reference.
type comparison struct {
	report.Slowdown
	ranks ranks
	// ratio compares the medians, and lastRatio the last run's median with that of the reference.
	ratio, lastRatio float64
}

// slowdowns tests the latest runs of each fault against two references. The anchor shows a gradual slowdown, and the
// preceding runs show the loss of an improvement that was made after the anchor.
//
// Three trials of one fault have little power, but most causes affect several faults. The faults are therefore also
// tested together, with the stratified rank-sum test (van Elteren).
func slowdowns(faults []report.FaultOutages) (found []report.Slowdown) {
	add := func(s report.Slowdown) {
		if !slices.ContainsFunc(found, func(o report.Slowdown) bool { return o.Check == s.Check && o.Kind == s.Kind }) {
			found = append(found, s)
		}
	}
	for _, anchored := range []bool{true, false} {
		for _, window := range slices.Backward(windows) { // the longest window has the best estimate
			all := comparisons(faults, window, anchored)
			var least []float64
			for _, c := range all {
				least = append(least, c.ranks.least())
			}
			level := tarone(least, trendLevel)
			for _, c := range all {
				if c.NowMS-c.ThenMS >= leastMS && slowerBy(c.ratio, c.lastRatio) && c.ranks.greater() <= level {
					add(c.Slowdown)
				}
			}
			if s, slower := together(all); slower {
				add(s)
			}
		}
	}
	slices.SortFunc(found, func(a, b report.Slowdown) int {
		return cmp.Or(cmp.Compare(a.Check, b.Check), cmp.Compare(a.Kind, b.Kind))
	})
	return found
}

// slowerBy reports whether an increase matters. The last run must show it too, so that a fix ends the warning.
func slowerBy(ratio, lastRatio float64) bool { return ratio >= leastRatio && lastRatio >= 1+leastPart }

// comparisons pairs the last window runs of each fault with its reference, if it has enough runs.
func comparisons(faults []report.FaultOutages, window int, anchored bool) (all []comparison) {
	for _, f := range faults {
		split := max(0, len(f.RunsMS)-window)
		reference := f.RunsMS[max(0, split-anchorRuns):split]
		if anchored {
			reference = f.RunsMS[:min(f.AnchorRuns, split)]
		}
		now, then := slices.Concat(f.RunsMS[split:]...), slices.Concat(reference...)
		if len(reference) < leastReferenceRuns || len(then) == 0 {
			continue
		}
		c := comparison{ranks: rank(now, then),
			Check: f.Check, Kind: f.Kind, Runs: window, ReferenceRuns: len(reference),
			NowMS: median(now), ThenMS: median(then)}
		c.ratio, c.lastRatio = ratio(c.NowMS, c.ThenMS), ratio(median(f.RunsMS[len(f.RunsMS)-1]), c.ThenMS)
		if c.ThenMS > 0 {
			c.Percent = math.Round((c.ratio - 1) * 100)
		}
		all = append(all, c)
	}
	return all
}

// together tests the faults that had an outage in the reference as one sample.
func together(all []comparison) (s report.Slowdown, slower bool) {
	var excess, variance, logRatio, logLastRatio float64
	for _, c := range all {
		if c.ThenMS <= 0 {
			continue
		}
		e, v := c.ranks.moments()
		weight := 1 / float64(c.ranks.n+c.ranks.m+1)
		excess, variance = excess+weight*e, variance+weight*weight*v
		logRatio, logLastRatio = logRatio+math.Log(c.ratio), logLastRatio+math.Log(c.lastRatio)
		s.Faults, s.Runs, s.ReferenceRuns = s.Faults+1, c.Runs, max(s.ReferenceRuns, c.ReferenceRuns)
	}
	if s.Faults < 2 || variance <= 0 {
		return s, false
	}
	mean, lastMean := math.Exp(logRatio/float64(s.Faults)), math.Exp(logLastRatio/float64(s.Faults))
	s.Percent = math.Round((mean - 1) * 100)
	return s, slowerBy(mean, lastMean) && upperTail(excess/math.Sqrt(variance)) <= trendLevel
}

func median(ms []float64) float64 { return report.SpreadOf(ms).Median }

// ratio treats outages below the resolution of a client as equal, which also avoids a division by zero.
func ratio(nowMS, thenMS float64) float64 { return max(nowMS, leastMS) / max(thenMS, leastMS) }
