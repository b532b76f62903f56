package conformance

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

	"github.com/vaultproof/vaultproof/pkg/report"
)

// suite connects one Ginkgo tree to one session. Its specs close over it.
type suite struct {
	options     func() Options // nil if the session is opened before Ginkgo starts
	description string         // the argument of RunSpecs; unknown in a user's suite
	command     bool           // the caller is a program, which prompts on its standard streams
	limit       limit
	setUp       func(*session, context.Context) error
	specs       []spec

	session   *session // nil if the options are invalid, or request only the list or the plan
	ready     bool     // the setup succeeded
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

// open creates the session, unless it prints the list or the plan instead, or the user declines.
func (u *suite) open(ctx context.Context, opts Options) {
	DisableTestCache()
	if opts.List {
		u.err = opts.list()
		return
	}
	noProfile := u.missingProfile(opts)
	if noProfile != nil && opts.Power == nil {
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
			u.session, u.err = newSession(opts)
		}
		if u.session != nil {
			u.session.refusedOutsideKind = noProfile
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
	s := u.session
	var background context.Context
	background, u.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithTimeout(ctx, timeFor(u.limit.Deadline()))
	defer cancel()
	defer context.AfterFunc(ctx, u.cancel)()
	_, err := specFilter()
	err = cmp.Or(err, ctx.Err())
	if err == nil {
		err = s.guard(func() error { return u.setUp(s, background) })
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		s.stops.Close()
		s.interrupted = "received a signal during setup"
	} else if ctx.Err() != nil {
		s.stops.Close()
		s.interrupted = "timed out during setup"
	}
	err = cmp.Or(err, ctx.Err())
	if err != nil && !s.stoppedEarly() {
		s.recordInfraFailure(err.Error())
	}
	u.ready = err == nil
	u.deadline = time.Now().Add(timeFor(u.limit.Deadline()))
}

// start runs before the first spec.
func (u *suite) start(ctx ginkgo.SpecContext) {
	if u.options != nil && u.session == nil {
		if ctx.SpecReport().LeafNodeText == verdictSpec {
			ginkgo.Skip("the filters exclude every check")
		}
		DisableTestCache() // options may skip
		opts := u.options()
		opts.Seed = cmp.Or(opts.Seed, ginkgo.GinkgoRandomSeed())
		u.open(ctx, opts)
		if u.session != nil {
			u.session.filters = selectingFilters()
			u.prepare(ctx)
		}
	}
	if !u.ready {
		ginkgo.Skip("the run did not start")
	}
	s := u.session
	included, _ := specFilter() // prepare has validated the filters
	var checks []registered
	u.requested = s.selected
	s.selected = nil
	s.steps = map[string]*stepLog{}
	for _, one := range u.specs {
		s.steps[one.check.ID] = &stepLog{}
		if slices.Contains(u.requested, one.check.ID) && included(one) {
			checks = append(checks, one.registered)
			s.selected = append(s.selected, one.check.ID)
		}
	}
	s.schedule(checks)
}

// schedule prepares the concurrent checks and the progress output.
func (s *session) schedule(checks []registered) {
	s.parallel = newParallelRunner(context.Background(), checks, s.runParallel)
	s.progress = watch(s.opts.Out, checks, s.forecast(checks), progressOptions{verbose: s.verbose(), target: s.about})
}

// runSpec is the body of a check's spec. If Ginkgo repeats the spec, it reports the first result again, because a retry
// could hide a failure.
func (u *suite) runSpec(node ginkgo.SpecContext, c registered) {
	s, id := u.session, c.check.ID
	if !slices.Contains(u.requested, id) {
		ginkgo.Skip("not selected by the profile or --run-checks")
	}
	ctx, cancel := withSpecTimeout(node, time.Until(u.deadline))
	defer cancel()
	if !slices.Contains(s.selected, id) {
		s.parallel.wait(ctx, catalogue) // running checks read the selection
		s.selected = u.requested
		u.mispredicted = true
	}
	printable := s.printable
	defer s.steps[id].follow(func(step string) {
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
		s.interrupt(suiteTimeout)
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
	case u.session == nil:
	case r.State == types.SpecStateInterrupted:
		u.session.interrupt(r.Failure.Message)
	case r.State == types.SpecStateTimedout && strings.Contains(r.Failure.Message, "suite timeout"):
		u.session.interrupt(suiteTimeout)
	}
}

// requireVerdict ends the run, and fails the current spec unless the verdict passes.
func (u *suite) requireVerdict() {
	u.finish()
	switch {
	case u.err != nil:
		ginkgo.Fail(u.session.printable(u.err.Error()))
	case u.session != nil && report.ExitCode(u.verdict) != 0:
		ginkgo.Fail(fmt.Sprintf("verdict: %s; see %s", u.verdict, filepath.Join(u.session.dir, report.HTMLFile)))
	}
}

// finish reverts the remaining faults and writes the report. Further calls wait for the first one.
func (u *suite) finish() {
	s := u.session
	if s == nil {
		return
	}
	u.finished.Do(func() {
		s.stops.Close()
		defer u.cancel()
		defer s.target.LogOut(context.Background()) // last, because the cleanup needs the token
		skipped := func(id string) bool { _, reached := u.reached.Load(id); return !reached }
		if u.mispredicted && s.interrupted == "" {
			s.selected = slices.DeleteFunc(slices.Clone(s.selected), skipped)
		} else if u.ready && slices.ContainsFunc(s.selected, skipped) {
			s.interrupt("Ginkgo skipped specs because of --fail-fast, a filter, an interrupt or a timeout")
		}
		s.auditRemainingChecks()
		s.finishMonitors()
		s.repeatAfterFaults(catalogue)
		u.verdict, u.err = s.finish(context.Background())
		u.err = errors.Join(u.err, s.copyReport())
	})
}
