package run

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Evaluator runs single checks without Ginkgo, a lock or a report, so that a test can run them repeatedly against a
// fake cluster. Applicability, timeouts and results are the same as in a run. It is not safe for concurrent use.
type Evaluator struct{ runner *runner }

// NewEvaluator detects the traits of a target, as the setup of a run does.
func NewEvaluator(ctx context.Context, t *target.Target, opts conformance.Options, clients Clients) (_ *Evaluator, err error) {
	plan := plannerOutsideRun(opts, target.Traits{})
	plan.audit = t.ReadsOnly() || opts.Profile == auditProfile
	rec := newRecorder(plan, newSubject("", t, clients), newResults(nil), timeline.New(nil), "")
	rn := newRunner(rec, &archive{plan: plan, started: rec.started})
	if t.ReadsOnly() {
		err = rn.setUpAudit(ctx)
	} else {
		err = rn.inspector.inspectWithoutLock(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &Evaluator{rn}, nil
}

// Evaluate runs a check as if it were the only one of a run: it shares nothing with earlier calls. It returns an error
// for a check that is unknown or would disrupt the target.
func (e *Evaluator) Evaluate(ctx context.Context, id string) (report.Check, error) {
	rn, c := e.runner, lookup(id)
	if c.Kind == "" {
		return report.Check{}, fmt.Errorf("check %s is not registered: import its package", id)
	}
	rn.plan.setSelection(nil)
	rn.recorder.log = timeline.New(nil)
	clear(rn.results.checks)
	rn.checker.shared.Forget()
	if _, static := registry.Statics[id]; static && rn.plan.audit && !auditable(c.Check) {
		return rn.checker.auditStaticPart(ctx, c), nil
	}
	if c.Kind == conformance.Chaos || c.Check.Last || c.Disruption(rn.plan.traits) != "" {
		return report.Check{}, fmt.Errorf("check %s disrupts Vault or evaluates an entire run: use Run", id)
	}
	rn.plan.setSelection([]string{id})
	rn.runParallel(ctx, c)
	result, _ := rn.results.result(id)
	return result, nil
}

// Close removes what the checks left for the end of the run, such as a read-only token.
func (e *Evaluator) Close(ctx context.Context) error { return e.runner.checker.shared.Clear(ctx) }
