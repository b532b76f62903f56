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

// finishTimeout bounds what comes after the last check: taking down what still
// runs, what checks shared, the load, the bundle, the report.
const finishTimeout = 5 * time.Minute

// finish writes down the run, however far it got, and returns its verdict.
func (s *session) finish(ctx context.Context) (report.Verdict, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	var errs []error
	if err := s.parallel.close(ctx); err != nil {
		slog.Warn("a check did not finish its cleanup", "error", err.Error())
	}
	s.restTenants(ctx, false) // what checks made there goes
	s.undoFaults(ctx)
	if s.stopUnsealing != nil {
		s.stopUnsealing(ctx)
	}
	if err := s.shared.clear(ctx); err != nil {
		s.breakDown("cleaning up after all checks: " + err.Error())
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
	r := s.report(time.Now())
	if s.baseline != nil {
		r.Baseline = baseline.Compare(r, s.baseline)
	}
	advise(r.Checks, Checks())
	report.Judge(r, stillDemanded(s.required, r.Checks))
	revokeIfUnsaved(r, errors.Join(errs...))
	save := func() error {
		return errors.Join(report.Write(s.dir, r, s.log.Events()), report.Link(s.opts.Artifacts, s.runID))
	}
	for _, write := range []func() error{save, func() error { return s.certifyImages(ctx, r) }} {
		err := write()
		if errs = append(errs, err); revokeIfUnsaved(r, err) {
			_ = save() // what can be written has to say so too; why the rest cannot is told already
		}
	}
	errs = append(errs, report.Summary(s.opts.Out, r), s.writeAccepted(r))
	s.opts.places().Tell(ctx, r, filepath.Join(s.dir, report.HTMLFile))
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

// undoFaults undoes what no check came to: after a second interrupt Ginkgo calls nothing
// that was put off, and what was may have run out of its time.
func (s *session) undoFaults(ctx context.Context) {
	if s.faults == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clearTimeout)
	defer cancel()
	done, err := s.faults.RecoverOwn(ctx, s.means)
	if err != nil {
		s.breakDown("reverting the faults that were still active at the end of the run: " + err.Error())
	}
	if len(done.Stripped) > 0 {
		s.breakDown("pods were recreated because Chaos Mesh did not revert these faults: " + strings.Join(done.Stripped, ", "))
	}
}

// compareImages finds out whether the pods run other images than at the beginning: the certificate names those, and
// pods that faults restarted would come up with what somebody deployed meanwhile.
func (s *session) compareImages(ctx context.Context) {
	if len(s.about.Images) == 0 {
		return // the run did not come that far
	}
	added, err := s.target.NewImages(ctx, s.about.Images)
	switch {
	case err != nil:
		s.gap("Cannot determine whether the Vault pods still run the same images as at the start of the run: " + err.Error())
	case len(added) > 0:
		s.gap(fmt.Sprintf("Vault's images changed during the run, so neither the old nor the new images are certified: the pods now run %s. Either a rollout happened during the run, or a pod restart applied a pending one. Run again when no rollout is in progress", strings.Join(added, ", ")))
	}
}

// release lets other runs have the target, also if there was no time left to clean up.
func (s *session) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := s.claim.Release(ctx); err != nil {
		s.breakDown(err.Error())
	}
}

// report assembles the results. Every check that was demanded or chosen is in
// it, with the reason if it did not run.
func (s *session) report(ended time.Time) *report.Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &report.Report{
		Schema: report.Schema, RunID: s.runID, Seed: s.seed, Started: s.started, Ended: ended,
		Target: s.about, Profile: s.opts.Profile, Load: s.opts.Load, Capacity: s.capacity, Faults: slices.Clone(s.injected),
		Accepted: s.accepted, LongerBudgets: s.longer, Gaps: slices.Clone(s.gaps), Remarks: slices.Clone(s.remarks),
		Broken: strings.Join(s.broken, "; "), Interrupted: s.interrupted, Conditions: s.conditions, LeftOut: s.leftOut(),
		Substitutions: s.opts.Substitutions,
	}
	for _, c := range Checks() {
		result, ran := s.results[c.ID]
		selected := slices.Contains(s.selected, c.ID)
		switch {
		case ran:
			r.Checks = append(r.Checks, result)
		case selected || slices.Contains(s.required, c.ID):
			left := report.Check{
				ID: c.ID, Area: c.Area, Level: string(c.Level), Assertion: c.Assertion, Source: c.Source,
				Status: report.Skipped, Reason: s.whyNot(selected),
			}
			// A run that was cut short owes nothing that it would not have asked.
			if why, err := s.inapplicable(c); s.traits.How != nil && err == nil && why != "" {
				left.Reason, left.Inapplicable = why, true
			}
			r.Checks = append(r.Checks, left)
		}
	}
	for _, id := range s.required {
		if len(s.selected) > 0 && !slices.Contains(s.selected, id) {
			r.Chosen = slices.Sorted(slices.Values(s.selected))
			break
		}
	}
	slices.SortStableFunc(r.Checks, func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) })
	return r
}

// stillDemanded leaves out of the required checks those that turned out not to be applicable.
func stillDemanded(required []string, results []report.Check) []string {
	return slices.DeleteFunc(slices.Clone(required), func(id string) bool {
		return slices.ContainsFunc(results, func(c report.Check) bool { return c.ID == id && c.Inapplicable })
	})
}

// whyNot says why a check has no result.
func (s *session) whyNot(selected bool) string {
	switch {
	case !selected:
		return "excluded by --run-checks or a Ginkgo flag"
	case len(s.broken) > 0:
		return "did not run: " + s.broken[0]
	case s.interrupted != "":
		return "did not run or did not finish: " + s.interrupted
	default:
		return "did not finish"
	}
}
