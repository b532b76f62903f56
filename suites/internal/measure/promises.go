package measure

import (
	"context"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// observe starts the record of the promises, and provides the restart preconditions.
func (l *Load) observe(ctx context.Context, v *Vault) error {
	if v.withoutChecks {
		return nil
	}
	l.decider = l.run.Faults
	builtIn := slices.DeleteFunc(restart.Gates(), func(g conformance.Entry) bool {
		return v.opts.Disposable && g.Check.Gate == conformance.GateUnlessAccepted // it protects clients, and this Vault has none
	})
	observer, err := runner.StartObserver(ctx, v.Target, l.run.Faults, l.log, builtIn, v.opts.Accepted)
	if err != nil {
		return err
	}
	l.observer = observer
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
