package conformance

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Evaluator runs single checks without Ginkgo, a lock or a report, so that a test can run them repeatedly against a
// fake cluster. Applicability, timeouts and results are the same as in a run. It is not safe for concurrent use.
type Evaluator struct{ session *session }

// NewEvaluator detects the traits of a target, as the setup of a run does.
func NewEvaluator(ctx context.Context, t *target.Target, opts Options) (_ *Evaluator, err error) {
	s := &session{opts: opts, target: t, log: timeline.New(nil), stopTimeout: stopTimeout}
	s.audit = t.ReadsOnly() || opts.Profile == auditProfile
	if t.ReadsOnly() {
		err = s.setUpAudit(ctx)
	} else {
		s.faults, err = fault.NewEnv(t.Config, t.Namespace, t.Container, s.runID, nil)
		if err == nil {
			err = s.inspectTarget(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	return &Evaluator{s}, nil
}

// Evaluate runs a check as if it were the only one of a run: it shares nothing with earlier calls. It returns an error
// for a check that is unknown or would disrupt the target.
func (e *Evaluator) Evaluate(ctx context.Context, id string) (report.Check, error) {
	s := e.session
	c := lookup(id)
	if c.kind == "" {
		return report.Check{}, fmt.Errorf("check %s is not registered: import its package", id)
	}
	s.selected, s.results, s.shared.fixtures, s.log = nil, map[string]report.Check{}, nil, timeline.New(nil)
	if _, static := statics[id]; static && s.audit && !c.check.auditable() {
		return s.auditStaticPart(ctx, c), nil
	}
	if c.kind == Chaos || c.check.Last || c.disruption(s.traits) != "" {
		return report.Check{}, fmt.Errorf("check %s disrupts Vault or evaluates an entire run: use Run", id)
	}
	s.selected = []string{id}
	s.runParallel(ctx, c)
	result, _ := s.result(id)
	return result, nil
}

// Close removes what the checks left for the end of the run, such as a read-only token.
func (e *Evaluator) Close(ctx context.Context) error { return e.session.shared.clear(ctx) }
