package baseline

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// The number of runs that a trend keeps for each fault: the first ones as an anchor, and the latest ones.
const (
	anchorRuns = 10
	latestRuns = 15
)

// Trend compares the outages of a run with those of the earlier runs that had the same Vault, profile and load. It
// ignores the runs that started before since. It returns nil if no run measured an outage.
//
// It continues the latest trend in earlier, which is sorted by time, so it also covers runs that were deleted. The
// reports of releases without a trend contribute their faults.
func Trend(now *report.Report, earlier []*report.Report, since time.Time) *report.Trend {
	var trend *report.Trend
	for _, r := range earlier {
		switch {
		case !r.SameSeries(now) || r.Load != now.Load || r.Started.Before(since):
		case r.Trend != nil && !r.Trend.Since.Before(since):
			trend = r.Trend
		default:
			trend = extend(trend, r)
		}
	}
	return extend(trend, now)
}

// extend returns the trend after one more run. It does not change previous, which may be nil.
func extend(previous *report.Trend, r *report.Report) *report.Trend {
	previous = cmp.Or(previous, &report.Trend{Since: r.Started})
	next := &report.Trend{
		Cluster: cmp.Or(r.Target.Cluster, previous.Cluster), Namespace: cmp.Or(r.Target.Namespace, previous.Namespace),
		Since: previous.Since, Faults: slices.Clone(previous.Faults),
	}
	var measured []report.FaultOutages
	for _, trials := range report.TrialsOf(r.Faults) {
		ms := comparableOutages(trials.Faults)
		if len(ms) == 0 {
			continue
		}
		f := report.FaultOutages{Check: trials.Check, Kind: trials.Kind}
		i := slices.IndexFunc(next.Faults, func(o report.FaultOutages) bool { return o.Check == f.Check && o.Kind == f.Kind })
		if i >= 0 {
			f = next.Faults[i]
			next.Faults = slices.Delete(next.Faults, i, i+1)
		}
		f.AnchorRuns = max(0, min(f.AnchorRuns, len(f.RunsMS))) // the file may be damaged
		f.RunsMS = append(slices.Clone(f.RunsMS), ms)
		measured = append(measured, f)
	}
	next.Slowdowns = slowdowns(measured)
	for _, f := range measured {
		// A slowdown can take two runs to show. The anchor therefore stays one run behind, and stops growing during one.
		if len(next.Slowdowns) == 0 {
			f.AnchorRuns = min(f.AnchorRuns+1, len(f.RunsMS)-1, anchorRuns)
		}
		f.RunsMS = slices.Delete(f.RunsMS, f.AnchorRuns, max(f.AnchorRuns, len(f.RunsMS)-latestRuns))
		next.Faults = append(next.Faults, f)
	}
	if len(next.Faults) == 0 {
		return nil
	}
	return next
}

// comparableOutages returns the outages that depend on Vault's failover, in whole milliseconds. Without a budget, a
// lower bound only shows how long the run kept the fault active.
func comparableOutages(faults []report.Fault) (ms []float64) {
	for _, f := range faults {
		finite := !math.IsNaN(f.OutageMS) && !math.IsInf(f.OutageMS, 0)
		if finite && f.Witnessed() && f.Unjudged == "" && !f.Standby && (!f.LowerBound || f.BudgetMS > 0) {
			ms = append(ms, math.Round(f.OutageMS))
		}
	}
	return ms
}
