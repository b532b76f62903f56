package conformance

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// LibraryGate is a restart precondition that package faulttest evaluates even if the program has not registered its check. The
// fields are those of the [Check]. Not intended for use outside vaultproof.
type LibraryGate struct {
	ID    string
	Gate  Gate
	Needs Need
	Body  Assertions
}

// observer is a session that runs only the restart preconditions and the recorders.
type observer struct {
	*session
	// recording waits until the recorders have read the state at rest, which overlaps with the start of the load.
	recording func()
	stopped   sync.Once
}

// StartObserver starts the record of a test with package faulttest. It gives faults the registered gates, and
// those of builtIn that are not registered. Not intended for use outside vaultproof.
func StartObserver(
	ctx context.Context, t *target.Target, faults *fault.Env, log *timeline.Log, builtIn []LibraryGate,
	acceptedFile string,
) (inject.Observer, error) {
	if lookup("ACT-04").kind == "" {
		slog.Warn("only Vault's writes are verified: import vaultproof's package suites for the other promises and gates")
	}
	s := &session{
		target: t, faults: faults, runID: faults.RunID, log: log, stopTimeout: stopTimeout, results: map[string]report.Check{},
		failover: true, required: idsOf(Checks()), selected: []string{"ACT-04"}, // for the bounds of the promises
		started: time.Now(), outsideRun: true, libraryGates: libraryGates(builtIn),
		opts: Options{Unseal: true}, // without a declared unsealer, the test or its sandbox unseals the pods
	}
	known := append(idsOf(Checks()), ManifestsID)
	for _, g := range builtIn {
		known = append(known, g.ID)
	}
	var err error
	s.accepted, err = report.LoadAccepted(acceptedFile, known, listHint)
	if err != nil {
		return nil, err
	}
	traits, err := t.Traits(ctx)
	if err != nil {
		return nil, err
	}
	s.traits, s.budgets, s.about.VaultVersion = traits, builtInBudgets(), traits.Version
	s.fitBudgets()
	s.remarks = nil // they explain the budgets of checks, which do not apply to a test
	s.parallel = newParallelRunner(context.WithoutCancel(ctx), nil, nil)
	s.startRecord(s.parallel.ctx)
	var starting sync.WaitGroup
	starting.Go(func() {
		s.readSecrets(s.parallel.ctx)
		s.startMonitors(s.parallel.ctx, libraryFault)
	})
	faults.Gates = func(ctx context.Context, scope fault.GateScope) error {
		starting.Wait() // the refusal is redacted with the secrets
		return s.gatesOfFault(ctx, scope)
	}
	return &observer{session: s, recording: starting.Wait}, nil
}

// libraryFault stands for the fault of a library test.
var libraryFault = registered{kind: Chaos}

// libraryGates returns the gates that can block libraryFault. Of those that a user could accept, it has only
// those of builtIn.
func libraryGates(builtIn []LibraryGate) []registered {
	checks := slices.DeleteFunc(slices.Clone(catalogue), func(c registered) bool { return c.check.Gate > GateFaults })
	for _, g := range builtIn {
		// A custom check may have the ID, and does not replace the gate. Neither does the entire check of the unsealer,
		// which fails if the test unseals the pods.
		if c := lookup(g.ID); c.kind == "" || c.custom || g.Gate == GateUnsealer {
			check := Check{ID: g.ID, Level: Must, Concurrency: ReadOnly, Gate: g.Gate, Needs: g.Needs}
			checks = append(checks, registered{check: check, kind: Conformance, body: withEvidence(g.Body.evaluate)})
		}
	}
	return slices.DeleteFunc(checks, func(c registered) bool {
		named := slices.ContainsFunc(builtIn, func(g LibraryGate) bool { return g.ID == c.check.ID && g.Gate == c.check.Gate })
		return c.check.Gate < GateAlways || c.check.Gate.harmlessTo(libraryFault) && !named
	})
}

func (o *observer) Stop(ctx context.Context) (err error) {
	o.stopped.Do(func() {
		defer context.AfterFunc(ctx, func() { o.parallel.end(context.Cause(ctx)) })()
		o.recording()
		o.finishMonitors()
		o.stopRecord(ctx, 30*time.Second) // a load has a minute to stop
		err = errors.Join(o.parallel.close(ctx), o.shared.clear(context.WithoutCancel(ctx)))
	})
	return err
}
