package baseline

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// A timing must increase by the larger of a relative and an absolute margin to matter. Vault's timers are randomized
// over ranges of whole seconds, and a client's resolution is limited by the interval between its operations.
const (
	leastPart = 0.10
	leastMS   = 100.0
)

// familyLevel is the family-wise error rate: the probability of wrongly reporting any timing as slower.
const familyLevel = 0.05

// timings compares the outage and each phase of each kind of fault. It uses only the trials that have a witness and
// were evaluated.
//
// It uses the one-sided rank-sum test (Wilcoxon-Mann-Whitney), which assumes no distribution. Outages have a long
// tail and steps at the timers of Vault and kube-proxy. With few trials, the p-value is computed exactly, by counting
// the assignments of values to the two runs. The margin is first added to the earlier timings, so a shift below the
// margin is never reported, however many trials show it.
//
// A run compares about 100 timings, so a 5% level would report five as slower from noise. The level therefore applies
// to all comparisons together (Bonferroni), with Tarone's refinement: comparisons with too few trials to ever reach
// the level do not count. This also distinguishes too few trials from no difference.
func timings(now, then []report.Fault) []report.Timing {
	all := []report.Timing{}
	var least []float64 // the smallest possible p-value of each comparison
	before := report.TrialsOf(then)
	for _, trials := range report.TrialsOf(now) {
		i := slices.IndexFunc(before, func(t report.Trials) bool { return t.Check == trials.Check && t.Kind == trials.Kind })
		if i < 0 {
			continue
		}
		a, b := times(trials.Faults), times(before[i].Faults)
		for _, what := range a.order {
			x, y := a.ms[what], b.ms[what]
			if len(x) == 0 || len(y) == 0 {
				continue // not observed or not applicable; the check itself evaluates that
			}
			t := report.Timing{
				Check: trials.Check, Kind: trials.Kind, What: what,
				Now: sample(x), Then: sample(y), Outcome: report.NotSlower,
			}
			r := rank(x, shifted(y, max(leastMS, leastPart*t.Then.MedianMS)))
			t.P = r.greater()
			all, least = append(all, t), append(least, r.least())
		}
	}
	level := tarone(least, familyLevel)
	for i := range all {
		switch {
		case least[i] > level:
			all[i].Outcome, all[i].Enough = report.TooFew, enough(familyLevel/float64(len(all)))
		case all[i].P <= level:
			all[i].Outcome = report.Slower
		}
	}
	return all
}

// tarone returns the significance level of one comparison: the family level divided by the number of comparisons that
// could reach it.
func tarone(least []float64, family float64) float64 {
	for k := 1; ; k++ {
		level, reach := family/float64(k), 0
		for _, p := range least {
			if p <= level {
				reach++
			}
		}
		if reach <= k {
			return level
		}
	}
}

// measured holds the timings of a set of trials, by milestone.
type measured struct {
	order []string
	ms    map[string][]float64
}

func times(faults []report.Fault) measured {
	m := measured{ms: map[string][]float64{}}
	for _, f := range faults {
		if !f.Witnessed() || f.Unjudged != "" {
			continue
		}
		for _, time := range f.Milestones() {
			if !slices.Contains(m.order, time.Name) {
				m.order = append(m.order, time.Name)
			}
			if time.MS != nil {
				m.ms[time.Name] = append(m.ms[time.Name], *time.MS)
			}
		}
	}
	return m
}

func sample(ms []float64) report.Sample {
	return report.Sample{N: len(ms), MedianMS: median(ms)}
}

func shifted(ms []float64, by float64) []float64 {
	later := make([]float64, len(ms))
	for i, v := range ms {
		later[i] = v + by
	}
	return later
}
