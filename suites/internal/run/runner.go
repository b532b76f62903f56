package run

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// core holds what every part of a run uses.
type core struct {
	plan    *planner
	vault   *subject
	results *results
}

// runner holds the parts of one run. Each part uses only those above it.
type runner struct {
	core
	inspector *inspector
	recorder  *recorder
	changes   *changes
	load      *load
	archive   *archive
	checker   *checker
	gates     *gates
	monitors  *monitors
	reporter  *reporter

	ginkgo     lockedBuffer // Ginkgo's output, for the bundle
	bundleOnce sync.Once    // collects the bundle for the checks that evaluate it
	bundleErr  error
}

func newRunner(rec *recorder, past *archive) *runner {
	ck := newChecker(rec)
	g := newGates(ck)
	return &runner{
		core: rec.core, inspector: &inspector{core: rec.core}, recorder: rec, archive: past,
		changes: &changes{core: rec.core, recorder: rec}, load: &load{core: rec.core, recorder: rec},
		checker: ck, gates: g, monitors: newMonitors(ck), reporter: newReporter(g),
	}
}

// openRun validates the options and creates the run's directory, so that any later failure can be recorded.
func openRun(opts conformance.Options, clients Clients) (*runner, error) {
	started := time.Now()
	plan, files, err := readOptions(opts)
	if err != nil {
		return nil, err
	}
	if opts.Evidence != "" {
		if err := evidence.Prepare(opts.Evidence); err != nil {
			return nil, err
		}
	}
	past := &archive{plan: plan, started: started, inputs: files}
	past.readEarlier()
	vault := newSubject(experiment.NewID(started), nil, clients)
	past.dropOld(vault.runID)
	const unwritable = "cannot write to the artifacts directory (%w): free disk space, or choose another directory with --artifacts"
	if err := vault.Open(opts.Artifacts, vault.runID); err != nil {
		return nil, fmt.Errorf(unwritable, err)
	}
	file, err := os.OpenFile(filepath.Join(vault.Dir(), conformance.TimelineFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf(unwritable, err)
	}
	rec := newRecorder(plan, vault, newResults(files.accepted), timeline.New(file), vault.Dir())
	rec.started = started
	return newRunner(rec, past), nil
}

// runInSpec runs the check of the current spec, or waits for it if it runs concurrently. The caller runs undo.
func (rn *runner) runInSpec(ctx ginkgo.SpecContext, c registered, undo *cleanUps) {
	rn.checker.parallel.waitForConflicts(ctx, c)
	if ctx.Err() != nil || rn.checker.parallel.await(ctx, c) || rn.vault.stoppedEarly() {
		return
	}
	ctx, cancel := withSpecTimeout(ctx, specTimeout(c))
	defer cancel()
	if afterLoad(c) {
		rn.load.beginToStopTraffic(ctx)
	}
	rn.changes.tenantsFor(ctx, c)
	rn.checker.progress.begin(c)
	rn.checker.keep(rn.checker.supervise(ctx, c, rn.prepareCheck, undo))
}

// runParallel runs a check for the parallelRunner.
func (rn *runner) runParallel(ctx context.Context, c registered) {
	if rn.vault.stoppedEarly() {
		return
	}
	rn.checker.progress.begin(c)
	rn.checker.runDetached(ctx, c, rn.prepareCheck, rn.checker.keep)
}

// prepareCheck applies the restart preconditions, and starts the monitors and the load if the check needs them.
func (rn *runner) prepareCheck(ctx context.Context, c registered, r *conformance.Case) error {
	r.Faults = rn.gates.faultsFor(c)
	if err := rn.gates.disruptionBlocked(c); err != nil {
		return err
	}
	if why := rn.plan.lacksConsent(c); why != "" {
		return outcome.Skipped{Reason: why}
	}
	err := rn.vault.stopBlocks(ctx, c)
	if err != nil {
		return err
	}
	rn.monitors.start(ctx, c)
	if c.Check.Last { // it evaluates the entire run, including the bundle
		rn.bundleOnce.Do(func() { rn.bundleErr = rn.recorder.bundle(ctx, nil) })
		if rn.bundleErr != nil {
			return r.Inconclusive("collecting the diagnostics bundle: %w", rn.bundleErr)
		}
	}
	if c.Kind == conformance.Chaos {
		traffic, err := rn.load.startTraffic(ctx, r)
		if err != nil {
			return r.Inconclusive("cannot start the load that measures outages: %w", err)
		}
		r.Traffic = traffic
	}
	if c.Custom && c.MayDisrupt() { // it may delete any pod with its own client, and relies on --unseal
		done, err := rn.vault.Faults.RecordAnyDeletions(ctx, specTimeout(c))
		forbid := rn.vault.Guard.AllowDeletions()
		r.DeferCleanup(func(context.Context) error { forbid(); return done() })
		if err != nil {
			return r.Inconclusive("%w", err)
		}
	}
	return nil
}

// schedule prepares the concurrent checks and the progress output.
func (rn *runner) schedule(checks []registered) {
	rn.checker.parallel = newParallelRunner(context.Background(), checks, rn.runParallel)
	shown := progressOptions{verbose: rn.plan.verbose(), target: rn.vault.about, staticOnly: len(rn.plan.staticOnly())}
	rn.checker.progress = watch(rn.plan.opts.Out, checks, rn.plan.forecast(checks), shown)
}

// repeatAfterFaults evaluates the passed checks with Check.RepeatAfterFaults again if the run injected a fault. The
// second result replaces the first unless it passes too.
func (rn *runner) repeatAfterFaults(checks []registered) {
	injected, interrupted := rn.results.state()
	due := injected && !interrupted
	for _, c := range checks {
		result, _ := rn.results.result(c.Check.ID)
		if !due || !c.Check.RepeatAfterFaults || result.Status != report.Passed {
			continue
		}
		second := rn.checker.runUnrecorded(c, rn.prepareCheck)
		if second.Status != report.Passed {
			result.Status, result.Reason = report.Inconclusive, "after the faults: "+cmp.Or(second.Reason, "the check did not finish")
			result.Verified = ""
			if second.Status == report.Failed {
				result.Status, result.Findings = report.Failed, second.Findings
			}
			rn.results.store(result)
		}
	}
}
