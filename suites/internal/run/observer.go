package run

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// observer implements inject.Observer with the parts of a run that a test of the library needs.
type observer struct {
	checker  *checker
	gates    *gates
	monitors *monitors
	// recording waits until the recorders have read the state at rest, which overlaps with the start of the load.
	recording func()
	stopped   sync.Once
}

// StartObserver starts the record of a test of the library. It gives faults the registered gates, and those of builtIn
// that are not registered.
func StartObserver(
	ctx context.Context, t *target.Target, faults *fault.Env, log *timeline.Log, builtIn []conformance.Entry,
	acceptedFile string,
) (inject.Observer, error) {
	if lookup(routingCheck).Kind == "" {
		slog.Warn("only Vault's writes are verified: import vaultproof's package suites for the other promises and gates")
	}
	known := append(idsOf(conformance.Checks()), conformance.ManifestsID)
	for _, g := range builtIn {
		known = append(known, g.Check.ID)
	}
	accepted, err := report.LoadAccepted(acceptedFile, known, listHint)
	if err != nil {
		return nil, err
	}
	traits, err := t.Traits(ctx)
	if err != nil {
		return nil, err
	}
	vault := newSubject(faults.RunID, t, Clients{})
	vault.Faults = faults
	ck := newChecker(newRecorder(libraryPlanner(traits), vault, newResults(accepted), log, ""))
	ck.parallel = newParallelRunner(context.WithoutCancel(ctx), nil, nil)
	var starting sync.WaitGroup
	o := &observer{checker: ck, gates: gatesOutsideRun(ck, libraryGates(builtIn)), monitors: newMonitors(ck), recording: starting.Wait}
	ck.recorder.startRecord(ck.parallel.ctx)
	starting.Go(func() {
		ck.results.secrets.read(ck.parallel.ctx, t)
		o.monitors.start(ck.parallel.ctx, libraryFault)
	})
	faults.Gates = func(ctx context.Context, scope fault.GateScope) error {
		starting.Wait() // the refusal is redacted with the secrets
		return o.gates.gatesOfFault(ctx, scope)
	}
	return o, nil
}

// libraryPlanner selects no check. Its budgets bound the promises.
func libraryPlanner(traits target.Traits) *planner {
	// Without a declared unsealer, the test or its sandbox unseals the pods.
	pl := plannerOutsideRun(conformance.Options{Unseal: true}, traits)
	pl.budgets.current = builtInBudgets()
	var bounding []string
	if why, _ := pl.inapplicable(lookup(routingCheck).Check); why == "" {
		bounding = []string{routingCheck}
	}
	pl.fitBudgets(bounding) // its remarks explain the budgets of checks, which do not apply to a test
	return pl
}

// libraryGates returns the gates that can block libraryFault. Of those that a user could accept, it has only
// those of builtIn.
func libraryGates(builtIn []registered) []registered {
	checks := slices.DeleteFunc(slices.Clone(registry.Checks), func(c registered) bool { return c.Check.Gate > conformance.GateFaults })
	for _, g := range builtIn {
		// A custom check may have the ID, and does not replace the gate. Neither does the entire check of the unsealer,
		// which fails if the test unseals the pods.
		if c := lookup(g.Check.ID); c.Kind == "" || c.Custom || g.Check.Gate == conformance.GateUnsealer {
			checks = append(checks, g)
		}
	}
	return slices.DeleteFunc(checks, func(c registered) bool {
		named := slices.ContainsFunc(builtIn, func(g registered) bool { return g.Check.ID == c.Check.ID && g.Check.Gate == c.Check.Gate })
		return c.Check.Gate < conformance.GateAlways || harmlessTo(c.Check.Gate, libraryFault) && !named
	})
}

func (o *observer) Sampling(prober *probe.Prober) *timeline.Log {
	return o.checker.recorder.Sampling(prober)
}

func (o *observer) WithPossibleCauses(ctx context.Context, failure error) error {
	return o.checker.WithPossibleCauses(ctx, failure)
}

func (o *observer) Redact(text string) string { return o.checker.results.secrets.redact(text) }

func (o *observer) Stop(ctx context.Context) (err error) {
	ck := o.checker
	o.stopped.Do(func() {
		defer context.AfterFunc(ctx, func() { ck.parallel.end(context.Cause(ctx)) })()
		o.recording()
		o.monitors.finish(o.gates.giveFaults)
		ck.recorder.stopRecord(ctx, 30*time.Second) // a load has a minute to stop
		err = errors.Join(ck.parallel.close(ctx), ck.shared.Clear(context.WithoutCancel(ctx)))
	})
	return err
}

// Report has the gates, and a finding for each violation of a promise.
func (o *observer) Report(
	ctx context.Context, dir string, faults []report.Fault, history *promisecheck.Judgement,
) (*report.Report, error) {
	ck := o.checker
	ck.recorder.dir = dir
	ck.recorder.history.Store(history)
	var describeErr error
	ck.vault.about, describeErr = describe(ctx, ck.vault.target)
	bundleErr := ck.recorder.bundle(ctx, nil)
	for _, f := range faults {
		ck.addFault(f)
	}
	rp := newReporter(o.gates)
	r := rp.explained()
	rp.advise(r)
	return r, errors.Join(describeErr, bundleErr)
}

// libraryFault stands for the fault of a library test.
var libraryFault = registered{Kind: conformance.Chaos}
