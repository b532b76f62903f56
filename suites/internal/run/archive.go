package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/baseline"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// archive is the artifacts directory. It provides the earlier runs, and saves and announces the report of this one.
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

// save writes the report and the evidence. It revokes a passing verdict if that fails.
func (a *archive) save(ctx context.Context, r *report.Report, dir string, events []timeline.Event) error {
	artifacts := a.plan.opts.Artifacts
	save := func() error {
		return errors.Join(report.Write(dir, r, events), report.Link(artifacts, r.RunID))
	}
	var errs []error
	for _, write := range []func() error{save, func() error { return a.certifyImages(ctx, r) }} {
		err := write()
		errs = append(errs, err)
		revoked := revokeIfUnsaved(r, err)
		if revoked {
			_ = save() // the saved files must show the revoked verdict; the cause is already in errs
		}
	}
	report.RefreshHistory(artifacts)
	return errors.Join(errs...)
}

// announce prints the summary, writes the accepted findings and notifies the receivers of the result.
func (a *archive) announce(ctx context.Context, r *report.Report, dir string) (err error) {
	opts := a.plan.opts
	switch {
	case opts.NoSummary:
	case a.plan.verbose():
		err = report.VerboseSummary(opts.Out, r)
	default:
		err = report.Summary(opts.Out, r)
	}
	err = errors.Join(err, a.writeAccepted(r))
	placesOf(opts).Notify(ctx, r, a.earlier, filepath.Join(dir, report.HTMLFile))
	return err
}

// writeAccepted writes the findings of a run to the --write-accepted file. It writes nothing for an incomplete run,
// which may have missed findings.
func (a *archive) writeAccepted(r *report.Report) error {
	if a.plan.opts.WriteAccepted == "" {
		return nil
	}
	if r.Broken != "" || r.Interrupted != "" {
		slog.Warn("--write-accepted: no file was written, because the run did not complete")
		return nil
	}
	n, err := report.WriteAccepted(a.plan.opts.WriteAccepted, r, r.Ended)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.plan.opts.Out, "Findings recorded in %s: %d. Set each owner and reason, then pass the file with --accepted.\n",
		a.plan.opts.WriteAccepted, n)
	return err
}

// copyReport copies the stored report, which is already redacted, to out, unless that is nil.
func copyReport(out io.Writer, dir string) error {
	if out == nil {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(dir, report.JSONFile))
	if err == nil {
		_, err = out.Write(text)
	}
	if err != nil {
		return fmt.Errorf("printing the report: %w", err)
	}
	return nil
}

// revokeIfUnsaved withdraws a passing verdict if part of the results could not be saved, and reports whether it did.
// The evidence, metrics and webhook must agree with the exit code.
func revokeIfUnsaved(r *report.Report, unwritten error) bool {
	if unwritten == nil || report.ExitCode(r.Verdict) != 0 {
		return false
	}
	r.Broken = "cannot save the results: " + unwritten.Error()
	report.Judge(r, r.Required)
	return true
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

// certifyImages writes the evidence file, if one was requested.
func (a *archive) certifyImages(ctx context.Context, r *report.Report) error {
	if a.plan.opts.Evidence == "" {
		return nil
	}
	attested := *r
	attested.Profile = profileInEvidence(r.Profile, a.plan.globs, conformance.Checks())
	err := evidence.Write(ctx, a.plan.opts.Evidence, a.signer, &attested)
	if errors.Is(err, evidence.ErrNoDigest) && r.Verdict != report.Certified {
		// The run ended before it saw an image.
		slog.Warn("no evidence file was written for this run", "reason", err.Error())
		return nil
	}
	return err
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
