package run

import (
	"cmp"
	"context"
	"regexp"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// given is the state in which a test starts a run.
type given struct {
	opts               conformance.Options
	clients            Clients
	seed               int64
	runID, dir         string
	started            time.Time
	required, selected []string
	failover, onKind   bool
	traits             target.Traits
	budgets            Budgets
	ownBudgets         Budgets
	accepted           []report.Acceptance
	baseline           *report.Report
	target             *target.Target
	log                *timeline.Log
	journal            *fault.Journal
	interrupted        string
}

// runner returns a run that has read no profile.
func (g given) runner() *runner {
	plan := plannerOutsideRun(g.opts, g.traits)
	plan.seed, plan.required, plan.selected, plan.failover, plan.onKind = g.seed, g.required, g.selected, g.failover, g.onKind
	plan.budgets = budgetSet{current: g.budgets, own: g.ownBudgets}
	if g.target != nil {
		plan.access = accessOf(g.target)
	}
	rec := newRecorder(plan, newSubject(g.runID, g.target, g.clients), newResults(g.accepted), cmp.Or(g.log, timeline.New(nil)), g.dir)
	rec.vault.Journal = g.journal
	rec.started, rec.results.interrupted = g.started, g.interrupted
	return newRunner(rec, &archive{plan: plan, started: g.started, inputs: inputs{baseline: g.baseline}})
}

var checkID = regexp.MustCompile(`^[A-Z]{3,4}-[0-9]{2}$`)

// pretendLoad makes a run skip the start of the load.
func pretendLoad(rn *runner) {
	idle := func(context.Context) (*conformance.Traffic, error) { return &conformance.Traffic{}, nil }
	_, _ = conformance.Share(context.Background(), rn.checker.newCase(conformance.Check{}, nil), "load", idle)
}

// customIt registers a check as a user's program does. Registered from this package, it would count as built in.
func customIt(check conformance.Check, kind string, body conformance.Body) {
	conformance.It(check, kind, body)
	registry.Checks[len(registry.Checks)-1].Custom = true
}

// tryToRegister returns the error with which an empty registry refuses a check.
func tryToRegister(check conformance.Check, kind string) (err error) {
	before := registry.Checks
	registry.Checks = nil
	defer func() {
		registry.Checks = before
		err, _ = recover().(error)
	}()
	conformance.It(check, kind, nil)
	return nil
}

// withEvidence wraps a body as its registration does.
func withEvidence(body conformance.Body) conformance.Body {
	return func(ctx ginkgo.SpecContext, r *conformance.Case) error { return evaluation(r).Conclude(body(ctx, r)) }
}

func resultOfCase(r *conformance.Case, err error, took time.Duration) report.Check {
	return evaluation(r).Result(err, took)
}
