package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/baseline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// finishTimeout limits the work after the last check: stopping running checks, removing shared fixtures and the
// load, and writing the bundle and the report.
const finishTimeout = 5 * time.Minute

// finish writes the results of the run, even an incomplete one, and returns its verdict.
func (s *session) finish(ctx context.Context) (report.Verdict, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	var errs []error
	if err := s.parallel.close(ctx); err != nil {
		slog.Warn("a check did not finish its cleanup", "error", err.Error())
	}
	s.setTenantsPaused(ctx, false) // resume the tenant cluster, so that the checks' objects can be deleted
	s.undoFaults(ctx)
	if s.stopUnsealing != nil {
		s.stopUnsealing(ctx)
	}
	s.endRecord(ctx)
	if err := s.shared.clear(ctx); err != nil {
		s.recordInfraFailure("cleaning up after all checks: " + err.Error())
	}
	if err := s.stopTraffic(ctx); err != nil {
		slog.Warn("cannot stop and clean up the load", "error", err.Error())
	}
	if err := s.stopMetrics(ctx); err != nil {
		slog.Warn("cannot stop the metrics recorder", "error", err.Error())
	}
	if s.target != nil {
		s.compareImages(ctx)
		if err := s.bundle(ctx, s.ginkgo.Bytes()); err != nil {
			errs = append(errs, fmt.Errorf("collecting the diagnostics bundle: %w", err))
		}
	}
	s.release(ctx)
	errs = append(errs, s.log.Close(), s.journal.Close())
	promises := s.evaluatePromises()
	r := s.report(time.Now())
	r.Promises, r.Target.Context = promises, s.opts.contextName()
	if s.traits.How != nil { // otherwise, the run has not inspected Vault
		r.Untested = s.untestedFaults(func(id string) bool {
			return slices.ContainsFunc(r.Faults, func(f report.Fault) bool { return f.Check == id && f.Witnessed() })
		})
	}
	s.explainRun(r)
	if s.baseline != nil {
		r.Baseline = baseline.Compare(r, s.baseline)
	}
	r.Trend = s.trend(r)
	advise(r.Checks, s.fitFixes(r, Checks()))
	linkCauses(r.Checks, r.Chosen)
	report.Judge(r, s.requiredOf(r.Checks))
	revokeIfUnsaved(r, errors.Join(errs...))
	save := func() error {
		return errors.Join(report.Write(s.dir, r, s.log.Events()), report.Link(s.opts.Artifacts, s.runID))
	}
	for _, write := range []func() error{save, func() error { return s.certifyImages(ctx, r) }} {
		err := write()
		errs = append(errs, err)
		revoked := revokeIfUnsaved(r, err)
		if revoked {
			_ = save() // the saved files must show the revoked verdict; the cause is already in errs
		}
	}
	if err := report.WriteHistory(s.opts.Artifacts); err != nil { // the page has no result that the reports lack
		slog.Warn("cannot write the history page", "reason", err.Error())
	}
	s.progress.stop()
	switch {
	case s.opts.NoSummary:
	case s.verbose():
		errs = append(errs, report.VerboseSummary(s.opts.Out, r))
	default:
		errs = append(errs, report.Summary(s.opts.Out, r))
	}
	errs = append(errs, s.writeAccepted(r))
	s.opts.places().Notify(ctx, r, s.earlier, filepath.Join(s.dir, report.HTMLFile))
	if err := errors.Join(errs...); err != nil {
		return r.Verdict, fmt.Errorf("saving the results in %s: %w", s.dir, err)
	}
	return r.Verdict, nil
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

// undoFaults reverts the faults that checks left active. After a second interrupt Ginkgo runs no deferred
// functions, and one that did run may have timed out.
func (s *session) undoFaults(ctx context.Context) {
	if s.faults == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clearTimeout)
	defer cancel()
	done, err := s.faults.RecoverOwn(ctx, s.means)
	if err != nil {
		s.recordInfraFailure("reverting the faults that were still active at the end of the run: " + err.Error())
	}
	s.remarkKept(done.Kept)
	if len(done.Stripped) > 0 {
		s.recordInfraFailure("pods were recreated because Chaos Mesh did not revert these faults: " + strings.Join(done.Stripped, ", "))
	}
}

// compareImages records a gap if the pods run different images than at the start. The certificate names the initial
// images, and a pod that a fault restarted picks up any image that was deployed in the meantime.
func (s *session) compareImages(ctx context.Context) {
	if len(s.about.Images) == 0 {
		return // the run ended before it recorded the images
	}
	added, err := s.target.NewImages(ctx, s.about.Images)
	switch {
	case err != nil:
		s.gap("Cannot determine whether the Vault pods still run the same images as at the start of the run: " + err.Error())
	case len(added) > 0:
		s.gap(fmt.Sprintf("Vault's images changed during the run, so neither the old nor the new images are certified: "+
			"the pods now run %s. Either a rollout happened during the run, or a pod restart applied a pending one. "+
			"Run again when no rollout is in progress", strings.Join(added, ", ")))
	}
}

// release releases the lock on the target, even if the cleanup timed out.
func (s *session) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := s.claim.Release(ctx); err != nil {
		s.recordInfraFailure(err.Error())
	}
}

// report assembles the results. It includes every required or selected check, with the reason if it did not run.
func (s *session) report(ended time.Time) *report.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &report.Report{
		Schema: report.Schema, RunID: s.runID, Seed: s.seed, Started: s.started, Ended: ended,
		Target: s.about, Profile: s.opts.Profile, Load: s.opts.Load, Capacity: s.capacity, Faults: slices.Clone(s.injected),
		Accepted: s.accepted, LongerBudgets: s.longer, Gaps: slices.Clone(s.gaps), Remarks: slices.Clone(s.remarks),
		Broken: strings.Join(s.infraFailures, "; "), Interrupted: s.interrupted, Conditions: s.conditions, LeftOut: s.leftOut(),
		Substitutions: s.opts.Substitutions, RequirePromises: s.opts.RequirePromises,
	}
	for _, c := range Checks() {
		result, ran := s.results[c.ID]
		selected := slices.Contains(s.selected, c.ID)
		switch {
		case ran:
			r.Checks = append(r.Checks, result)
		case selected || slices.Contains(s.required, c.ID):
			notRun := report.Check{
				ID: c.ID, Area: c.Area, Level: string(c.Level), Title: c.Title, Assertion: c.Assertion, Source: c.Source,
				Status: report.Skipped, Reason: s.whyNoResult(selected),
			}
			// An incomplete run does not require the checks that would not have applied.
			if why, err := s.inapplicable(c); s.traits.How != nil && err == nil && why != "" {
				notRun.Reason, notRun.Inapplicable = why, true
			}
			r.Checks = append(r.Checks, notRun)
		}
	}
	if s.partial() {
		r.Chosen = slices.Sorted(slices.Values(s.selected))
	}
	slices.SortStableFunc(r.Checks, func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) })
	return r
}

// whyNoResult returns the reason why a check has no result.
func (s *session) whyNoResult(selected bool) string {
	switch {
	case !selected:
		return "excluded by --run-checks or a Ginkgo flag"
	case len(s.infraFailures) > 0:
		return "did not run: " + s.infraFailures[0]
	case s.interrupted != "":
		return "did not run or did not finish: " + s.interrupted
	default:
		return "did not finish"
	}
}
