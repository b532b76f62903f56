package measure

import (
	"context"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// observe starts the record of the promises, and provides the restart preconditions.
func (l *Load) observe(ctx context.Context, v *Vault) error {
	l.observer = unchecked{l.log}
	if v.withoutChecks {
		return nil
	}
	l.decider = l.faults
	builtIn := slices.DeleteFunc(restart.Gates(), func(g conformance.Entry) bool {
		return v.opts.Disposable && g.Check.Gate == conformance.GateUnlessAccepted // it protects clients, and this Vault has none
	})
	observer, err := runner.StartObserver(ctx, v.Target, l.faults, l.log, builtIn, v.opts.Accepted)
	if err != nil {
		return err
	}
	l.observer = observer
	l.later(observer.Stop)
	return nil
}

// unchecked is the observer of a load without the checks.
type unchecked struct{ log *timeline.Log }

func (unchecked) Stop(context.Context) error             { return nil }
func (u unchecked) Sampling(*probe.Prober) *timeline.Log { return u.log }
func (unchecked) Redact(text string) string              { return leak.RedactText(text) }

func (unchecked) WithPossibleCauses(_ context.Context, failure error) error { return failure }

func (unchecked) Report(_ context.Context, _ string, faults []report.Fault, _ *promisecheck.Judgement) (*report.Report, error) {
	return &report.Report{Faults: faults}, nil
}

// record is the client history of a stopped load, with its evaluation.
type record struct {
	ops        []history.Op
	final      history.Final
	evaluation promisecheck.Judgement
}

// promises evaluates the record as a run does.
func (l *Load) promises(ctx context.Context, ops []history.Op, final history.Final) []report.Promise {
	ctx, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	events := l.log.Events()
	final.Rate, final.Storage, final.Operations = l.clients.Rate(), l.traits.Storage, len(ops)
	if l.traits.StandbyReads {
		final.OldReads = history.OfAll // it may be a performance secondary
	}
	run := promisecheck.Run{Ops: ops, Final: &final}
	run.Tell(events)
	l.record = record{ops: ops, final: final, evaluation: promisecheck.Judge(ctx, run)}
	return promisecheck.Promises(events, &l.record.evaluation)
}
