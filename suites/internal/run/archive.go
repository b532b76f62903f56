package run

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/baseline"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
)

// archive is the artifacts directory. It provides the earlier runs, and publishes the report of this one.
type archive struct {
	plan    *planner
	started time.Time

	inputs
	earlier []*report.Report // the earlier runs of this profile, oldest first
}

// compare adds the comparisons with the baseline and with the earlier runs.
func (a *archive) compare(r *report.Report) {
	if a.baseline != nil {
		r.Baseline = baseline.Compare(r, a.baseline)
	}
	r.Trend = a.trend(r)
}

// publish saves and delivers the report. unsaved is an earlier failure to store the run's evidence.
func (a *archive) publish(ctx context.Context, r *report.Report, rec *recorder, unsaved error) error {
	outputs := publish.Outputs{OutputOptions: a.plan.opts.OutputOptions, Signer: a.signer, JSON: rec.vault.clients.ReportOut}
	outputs.Verbose = a.plan.verbose()
	return outputs.Publish(ctx, publish.Result{
		Report: r, Dir: rec.dir, Unsaved: unsaved, Earlier: a.earlier,
		EvidenceProfile: profileInEvidence(r.Profile, a.plan.globs, conformance.Checks()),
		Save: func() error {
			defer report.RefreshHistory(outputs.Artifacts)
			return errors.Join(report.Write(rec.dir, r, rec.log.Events()), report.Link(outputs.Artifacts, r.RunID))
		},
	})
}

// readEarlier reads the earlier runs of this profile. It must precede dropOld, which may delete all of them.
func (a *archive) readEarlier() {
	runs, _, err := report.ReadRuns(a.plan.opts.Artifacts) // the history page names the damaged reports
	if err != nil {
		slog.Warn("cannot compare this run with earlier ones", "reason", err.Error())
	}
	a.earlier = slices.DeleteFunc(runs, func(r *report.Report) bool { return r.Profile != a.plan.opts.Profile })
}

// trend compares the outages of r with those of the earlier runs.
func (a *archive) trend(r *report.Report) *report.Trend {
	earlier := a.earlier
	// A pipeline starts with an empty artifacts directory, so its baseline carries the trend.
	if a.baseline != nil && !slices.ContainsFunc(earlier, r.SameSeries) {
		earlier = []*report.Report{a.baseline}
	}
	trend := baseline.Trend(r, earlier, a.plan.opts.TrendSince)
	if trend != nil {
		trend.Enforced = a.plan.opts.FailOnSlowdown
	}
	return trend
}

// profileInEvidence returns the name of a profile with these globs. A custom profile that replaces a built-in one and
// omits one of its checks gets another name, so that its evidence does not pass for that of the built-in profile.
func profileInEvidence(name string, globs []string, checks []conformance.Check) string {
	builtIn, _ := requiredByBuiltIn(name, checks) // none for any other name
	own, _ := match(globs, checks)                // the run has validated the globs
	if slices.ContainsFunc(builtIn, func(id string) bool { return !slices.Contains(own, id) }) {
		return "custom " + name
	}
	return name
}

// dropOld frees the volume before the run writes to it, and even if the run is then killed. It knows only the Vault that
// the options name, so publish repeats it.
func (a *archive) dropOld(runID string) {
	opts := a.plan.opts
	if opts.Keep == 0 {
		return
	}
	r := &report.Report{RunID: runID, Started: a.started, Profile: opts.Profile, Target: RequestedTarget(opts)}
	if a.baseline != nil {
		r.Baseline = &report.Baseline{RunID: a.baseline.RunID}
	}
	publish.Outputs{OutputOptions: opts.OutputOptions}.DropOlder(r)
}
