package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// execute is a whole run. runChecks runs the selected checks: the read-only ones, then the restart tests, then the
// faults. In a user's Ginkgo suite, the nodes of [Specs] take the same steps.
func (u *suite) execute(ctx context.Context, opts conformance.Options, runChecks func(context.Context)) {
	u.open(ctx, opts) // selects the checks, and asks for consent to their plan
	if u.runner == nil {
		return
	}
	if u.description != "" { // the run owns the process
		u.runner.plan.filters = selectingFilters()
		var stop func()
		ctx, stop = NotifyContext(ctx)
		defer stop()
	}
	defer u.finish() // Ginkgo's last spec calls it, unless a third interrupt prevents that
	u.prepare(ctx)   // finds and locks Vault, and starts the record
	runChecks(ctx)
}

// finish ends a run, even an incomplete one: it reverts the faults, judges the record and reports the verdict.
func (rn *runner) finish(ctx context.Context) (report.Verdict, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	unsaved := rn.tearDown(ctx)

	r := rn.judge()
	rn.addAlerts(ctx, r.Faults)
	rn.addChartFix(ctx, r)
	rn.checker.progress.stop()
	err := rn.archive.publish(ctx, r, rn.recorder, unsaved)
	return r.Verdict, err
}

// judge returns the report with its verdict.
func (rn *runner) judge() *report.Report {
	r := rn.reporter.explained()
	r.Target.Context = contextName(rn.plan.opts)
	if rn.plan.traits.How != nil { // otherwise, the run has not inspected Vault
		r.Untested = rn.plan.untestedFaults(func(id, named string) bool {
			return slices.ContainsFunc(r.Faults, func(f report.Fault) bool {
				return f.Check == id && f.Witnessed() && (named == "" || f.Kind == named)
			})
		})
	}
	rn.archive.compare(r)
	rn.reporter.advise(r)
	report.Judge(r, rn.plan.requiredOf(r.Checks))
	return r
}

// tearDown stops what the run has started, and reverts its faults. It returns an error if evidence was not saved.
func (rn *runner) tearDown(ctx context.Context) (err error) {
	if err := rn.checker.parallel.close(ctx); err != nil {
		slog.Warn("a check did not finish its cleanup", "error", err.Error())
	}
	rn.changes.setTenantsPaused(ctx, false) // resume the tenant cluster, so that the checks' objects can be deleted
	fail := func(err error) { rn.results.recordInfraFailure(err.Error()) }
	kept := rn.vault.End(ctx, fail, func() { err = rn.cleanUp(ctx) })
	rn.results.remarkKept(kept)
	return errors.Join(err, rn.recorder.log.Close())
}

// cleanUp is the part of tearDown that needs the lock, and a Vault without faults.
func (rn *runner) cleanUp(ctx context.Context) error {
	if rn.changes.stopUnsealing != nil {
		rn.changes.stopUnsealing(ctx)
	}
	rn.recorder.endRecord(ctx)
	_, interrupted := rn.results.state()
	if interrupted || rn.vault.Guard.Stopped() != nil {
		rn.load.evaluateHistory(ctx)
	}
	if err := rn.checker.shared.Clear(ctx); err != nil {
		rn.results.recordInfraFailure("cleaning up after all checks: " + err.Error())
	}
	if err := rn.load.stopTraffic(ctx); err != nil {
		slog.Warn("cannot stop and clean up the load", "error", err.Error())
	}
	if rn.vault.target == nil {
		return nil
	}
	rn.inspector.compareImages(ctx)
	if err := rn.recorder.bundle(ctx, rn.ginkgo.Bytes()); err != nil {
		return fmt.Errorf("collecting the diagnostics bundle: %w", err)
	}
	return nil
}

// finishTimeout limits the work after the last check: stopping running checks, removing shared fixtures and the
// load, and writing the bundle and the report.
const finishTimeout = 5 * time.Minute
