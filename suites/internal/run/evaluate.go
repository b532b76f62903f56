package run

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Evaluate runs the checks that opts selects, writes the report and returns it. Unlike [Test], it does not start Ginkgo,
// so a process can call it several times, also from a Ginkgo spec. Canceling ctx undoes the faults and ends the run.
//
// In a test, use package vaulttest, which also deploys the Vault.
func Evaluate(ctx context.Context, opts conformance.Options, clients Clients) (*report.Report, error) {
	return (&suite{clients: clients, limit: ctx, setUp: (*runner).setUp}).evaluate(ctx, opts)
}

// TimeoutFor returns the shortest timeout with which a run can spend the given time on its checks and then clean up.
func TimeoutFor(checks time.Duration) time.Duration { return checks + reserve }

func (u *suite) evaluate(ctx context.Context, opts conformance.Options) (*report.Report, error) {
	if opts.List || opts.DryRun {
		return nil, errors.New("the options List and DryRun produce no report: use --list or --dry-run")
	}
	u.execute(ctx, opts, u.runInOrder)
	if u.err != nil {
		return nil, u.err
	}
	return report.Load(u.runner.recorder.dir)
}

// runInOrder runs the selected checks in the order of their specs.
func (u *suite) runInOrder(ctx context.Context) {
	if !u.ready {
		return
	}
	s := u.runner
	checks := slices.DeleteFunc(inRunOrder(s.plan.seed), func(c registered) bool { return !slices.Contains(s.plan.selected, c.Check.ID) })
	s.schedule(checks)
	spec, cancel := withSpecTimeout(parallelSpec{ctx}, time.Until(u.deadline))
	defer cancel()
	for _, c := range checks {
		u.reached.Store(c.Check.ID, true)
		undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
		s.runInSpec(spec, c, undo)
		undo.run()
		if spec.Err() != nil {
			s.results.interrupt(context.Cause(spec).Error())
			return
		}
	}
}
