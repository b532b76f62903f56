package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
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

// dropOld deletes the oldest runs in the artifacts directory, so that Options.Keep runs remain, including this one. It
// keeps runs that are still needed, and files that do not belong to a run.
func (a *archive) dropOld() error {
	if a.plan.opts.Keep == 0 {
		return nil
	}
	runs, err := runsIn(a.plan.opts.Artifacts)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range runs[:max(0, len(runs)+1-a.plan.opts.Keep)] {
		needed, err := a.mustKeep(id)
		if err == nil && !needed {
			slog.Info("deleting an old run", "run", id, "keep", a.plan.opts.Keep)
			err = os.RemoveAll(filepath.Join(a.plan.opts.Artifacts, id))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("deleting run %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// runsIn lists the IDs of the runs in a directory, oldest first.
func runsIn(artifacts string) ([]string, error) {
	entries, err := os.ReadDir(artifacts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("listing earlier runs: %w", err)
	}
	var runs []string
	for _, e := range entries {
		_, timed := begunAt(e.Name())
		if _, err := os.Stat(filepath.Join(artifacts, e.Name(), conformance.TimelineFile)); err == nil && timed && e.IsDir() {
			runs = append(runs, e.Name())
		}
	}
	return runs, nil
}

// mustKeep reports whether an earlier run must be kept: it is the baseline of this run, its journal has faults that were
// not reverted, or it may still be running.
func (a *archive) mustKeep(id string) (bool, error) {
	if a.baseline != nil && a.baseline.RunID == id {
		return true, nil
	}
	dir := filepath.Join(a.plan.opts.Artifacts, id)
	open, err := fault.OpenIn(filepath.Join(dir, fault.JournalFile))
	if err != nil || len(open) > 0 {
		return true, err
	}
	_, err = os.Stat(filepath.Join(dir, report.JSONFile)) // written when the run ends
	begun, _ := begunAt(id)
	return err != nil && a.started.Sub(begun) < longestRun+finishTimeout, nil
}

// begunAt parses the start time from a run ID. It returns false if id is not a run ID.
func begunAt(id string) (time.Time, bool) {
	stamp, _, dashed := strings.Cut(id, "-")
	begun, err := time.Parse("20060102t150405", stamp)
	return begun, dashed && err == nil
}
