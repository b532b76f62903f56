package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// suite connects one Ginkgo tree to one run. Its specs close over it.
type suite struct {
	options     func() (conformance.Options, Clients) // nil if the run is opened before Ginkgo starts
	clients     Clients
	description string // the argument of RunSpecs; unknown in a user's suite
	command     bool   // the caller is a program, which prompts on its standard streams
	limit       limit
	setUp       func(*runner, context.Context) error
	specs       []spec

	runner    *runner // nil if the options are invalid, or request only the list or the plan
	ready     bool    // the setup succeeded
	cancel    context.CancelFunc
	deadline  time.Time
	requested []string // the checks that the options select, before Ginkgo's filters
	reached   sync.Map // the IDs of the checks whose specs have started
	// mispredicted means that a filter depends on the description or labels of a user's suite, which specs cannot read.
	mispredicted bool

	finished sync.Once
	verdict  report.Verdict
	err      error
}

// open creates the runner, unless it prints the list or the plan instead, or the user declines.
func (u *suite) open(ctx context.Context, opts conformance.Options) {
	DisableTestCache()
	defer func() {
		if u.err != nil && !u.command {
			PublishFailedStart(ctx, opts, u.err)
		}
	}()
	if opts.List {
		u.err = printList(opts)
		return
	}
	noProfile := requireProfile(opts, u.running)
	if noProfile != nil && u.clients.Power == nil {
		u.verdict, u.err = report.Infrastructure, noProfile
		return
	}
	if opts.DryRun {
		var p Plan
		p, _, u.err = u.inspect(ctx, opts)
		if u.err == nil {
			u.err = errors.Join(p.Print(opts.Out), p.blocked)
		}
	} else {
		u.err = u.consent(ctx, opts)
		if u.err == nil {
			u.runner, u.err = openRun(opts, u.clients)
		}
		if u.runner != nil {
			u.runner.inspector.refusedOutsideKind = noProfile
		}
	}
	if errors.Is(u.err, ErrDeclined) {
		u.verdict = report.VerdictInconclusive
	} else if u.err != nil {
		u.verdict = report.Infrastructure
	}
}

// prepare runs the setup. Canceling ctx later does not stop the background work that the setup has started.
func (u *suite) prepare(ctx context.Context) {
	s := u.runner
	var background context.Context
	background, u.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithTimeout(ctx, timeFor(u.limit.Deadline()))
	defer cancel()
	defer context.AfterFunc(ctx, u.cancel)()
	_, err := specFilter()
	err = cmp.Or(err, ctx.Err())
	if err == nil {
		err = outcome.Guard(func() error { return u.setUp(s, background) })
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		s.vault.Guard.Close()
		s.results.interrupted = "received a signal during setup"
	} else if ctx.Err() != nil {
		s.vault.Guard.Close()
		s.results.interrupted = "timed out during setup"
	}
	err = cmp.Or(err, ctx.Err())
	if err != nil && !s.vault.stoppedEarly() {
		s.results.recordInfraFailure(err.Error())
	}
	u.ready = err == nil
	u.deadline = time.Now().Add(timeFor(u.limit.Deadline()))
}

// start runs before the first spec.
func (u *suite) start(ctx ginkgo.SpecContext) {
	if u.options != nil && u.runner == nil {
		if ctx.SpecReport().LeafNodeText == verdictSpec {
			ginkgo.Skip("the filters exclude every check")
		}
		DisableTestCache() // options may skip
		opts, clients := u.options()
		u.clients = clients
		opts.Seed = cmp.Or(opts.Seed, ginkgo.GinkgoRandomSeed())
		u.open(ctx, opts)
		if u.runner != nil {
			u.runner.plan.filters = selectingFilters()
			u.prepare(ctx)
		}
	}
	if !u.ready {
		ginkgo.Skip("the run did not start")
	}
	s := u.runner
	included, _ := specFilter() // prepare has validated the filters
	var checks []registered
	var ids []string
	u.requested = s.plan.selection()
	s.checker.steps = map[string]*stepLog{}
	for _, one := range u.specs {
		s.checker.steps[one.Check.ID] = &stepLog{}
		if slices.Contains(u.requested, one.Check.ID) && included(one) {
			checks = append(checks, one.registered)
			ids = append(ids, one.Check.ID)
		}
	}
	s.plan.setSelection(ids)
	s.schedule(checks)
}

// runSpec is the body of a check's spec. If Ginkgo repeats the spec, it reports the first result again, because a retry
// could hide a failure.
func (u *suite) runSpec(node ginkgo.SpecContext, c registered) {
	s, id := u.runner, c.Check.ID
	if !slices.Contains(u.requested, id) {
		ginkgo.Skip("not selected by the profile or --run-checks")
	}
	ctx, cancel := withSpecTimeout(node, time.Until(u.deadline))
	defer cancel()
	if !s.plan.selects(id) {
		s.checker.parallel.wait(ctx, registry.Checks) // the selection must not change during a check
		s.plan.setSelection(u.requested)
		u.mispredicted = true
	}
	printable := s.results.secrets.printable
	defer s.checker.steps[id].follow(func(step string) {
		if node.Err() == nil { // otherwise Ginkgo may have left the spec
			ginkgo.By(printable(step))
		}
	})()
	_, repeated := u.reached.LoadOrStore(id, true)
	if !repeated && ctx.Err() == nil {
		undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
		ginkgo.DeferCleanup(func(ginkgo.SpecContext) { undo.run() }, ginkgo.NodeTimeout(finishTimeout), ginkgo.GracePeriod(cleanUpTimeout))
		s.runInSpec(ctx, c, undo)
	}
	if node.Err() != nil {
		return // Ginkgo has already failed the spec
	} else if ctx.Err() != nil {
		s.results.interrupt(suiteTimeout)
	}
	s.reportToGinkgo(id)
}

const suiteTimeout = "Suite Timeout Elapsed"

// afterSpec runs after every spec, including those that Ginkgo skips.
func (u *suite) afterSpec(_ ginkgo.SpecContext, r ginkgo.SpecReport) {
	switch {
	case r.LeafNodeText == verdictSpec && r.State != types.SpecStateFailed:
		u.requireVerdict()
	case r.LeafNodeText == verdictSpec: // a BeforeEach of the user's suite may have failed
		u.finish()
	case u.runner == nil:
	case r.State == types.SpecStateInterrupted:
		u.runner.results.interrupt(r.Failure.Message)
	case r.State == types.SpecStateTimedout && strings.Contains(r.Failure.Message, "suite timeout"):
		u.runner.results.interrupt(suiteTimeout)
	}
}

// requireVerdict ends the run, and fails the current spec unless the verdict passes.
func (u *suite) requireVerdict() {
	u.finish()
	switch {
	case u.err != nil && u.runner == nil:
		ginkgo.Fail(bounded.Printable(leak.RedactText(u.err.Error())))
	case u.err != nil:
		ginkgo.Fail(u.runner.results.secrets.printable(u.err.Error()))
	case u.runner != nil && report.ExitCode(u.verdict) != 0:
		ginkgo.Fail(fmt.Sprintf("verdict: %s; see %s", u.verdict, filepath.Join(u.runner.recorder.dir, report.HTMLFile)))
	}
}

// finish reverts the remaining faults and writes the report. Further calls wait for the first one.
func (u *suite) finish() {
	s := u.runner
	if s == nil {
		return
	}
	u.finished.Do(func() {
		s.vault.Guard.Close()
		defer u.cancel()
		defer s.vault.target.LogOut(context.Background()) // last, because the cleanup needs the token
		skipped := func(id string) bool { _, reached := u.reached.Load(id); return !reached }
		if u.mispredicted && s.results.interrupted == "" {
			s.plan.setSelection(slices.DeleteFunc(slices.Clone(s.plan.selection()), skipped))
		} else if u.ready && slices.ContainsFunc(s.plan.selection(), skipped) {
			s.results.interrupt("Ginkgo skipped specs because of --fail-fast, a filter, an interrupt or a timeout")
		}
		s.checker.auditRemainingChecks()
		s.monitors.finish(s.prepareCheck)
		s.repeatAfterFaults(registry.Checks)
		u.verdict, u.err = s.finish(context.Background())
	})
}
