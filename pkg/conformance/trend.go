package conformance

import (
	"log/slog"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/baseline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// readEarlier reads the earlier runs of this profile. It must precede dropOld, which may delete all of them.
func (s *session) readEarlier() {
	runs, _, err := report.ReadRuns(s.opts.Artifacts) // the history page names the damaged reports
	if err != nil {
		slog.Warn("cannot compare this run with earlier ones", "reason", err.Error())
	}
	s.earlier = slices.DeleteFunc(runs, func(r *report.Report) bool { return r.Profile != s.opts.Profile })
}

// trend compares the outages of r with those of the earlier runs.
func (s *session) trend(r *report.Report) *report.Trend {
	earlier := s.earlier
	// A pipeline starts with an empty artifacts directory, so its baseline carries the trend.
	if s.baseline != nil && !slices.ContainsFunc(earlier, r.SameSeries) {
		earlier = []*report.Report{s.baseline}
	}
	trend := baseline.Trend(r, earlier, s.opts.TrendSince)
	if trend != nil {
		trend.Enforced = s.opts.FailOnSlowdown
	}
	return trend
}
