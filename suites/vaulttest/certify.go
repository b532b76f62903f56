package vaulttest

import (
	"context"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Certify runs the checks of a profile, such as "smoke", "quick" or "failover", and fails the test unless the verdict
// passes. Most profiles inject faults, which affect every client of the Vault. adjust can change other settings of the
// run, such as Trials or Accepted.
func (v *Vault) Certify(t T, profile string, adjust ...func(*conformance.Options)) *report.Report {
	t.Helper()
	r := v.Report(t, profile, adjust...)
	verdict := r.WithScope(string(r.Verdict))
	if report.ExitCode(r.Verdict) != 0 {
		t.Errorf("the verdict of run %s is %s:\n%s", r.RunID, verdict, strings.Join(r.Reasons, "\n"))
	} else {
		t.Logf("the verdict of run %s is %s", r.RunID, verdict)
	}
	return r
}

// Report is like Certify, but leaves the verdict to the caller.
func (v *Vault) Report(t T, profile string, adjust ...func(*conformance.Options)) (r *report.Report) {
	t.Helper()
	if strings.TrimSpace(profile) == "" {
		t.Fatalf("the profile is empty: pass one such as smoke, quick or failover")
	}
	opts := v.run
	opts.Profile, opts.RequirePromises = profile, v.opts.RequirePromises
	for _, change := range adjust {
		change(&opts)
	}
	v.disrupt(t, "running profile "+profile, func(ctx context.Context) error {
		prepared, clients, err := v.prepareRun(ctx, opts, opts)
		if err != nil {
			return err
		}
		r, err = run.Evaluate(ctx, prepared, clients)
		return err
	})
	return r
}

// prepareRun verifies that there is time for the checks of selection. On kind, it also creates what they need, and
// returns the options that select it.
func (v *Vault) prepareRun(ctx context.Context, opts, selection conformance.Options) (conformance.Options, run.Clients, error) {
	clients := v.clients
	selected, err := run.Selected(selection)
	if err != nil {
		return opts, clients, err
	}
	traits, _ := v.Target.Traits(ctx) // only for the estimate; the run reports the error
	plan, err := run.PlanFor(selection, v.clients, traits)
	if err != nil {
		return opts, clients, err
	}
	if err := requireTime(ctx, run.TimeoutFor(plan.Duration), "the profile"); err != nil {
		return opts, clients, err
	}
	if v.kind == nil {
		return opts, clients, nil
	}
	opts, clients.Sleeper, err = v.kind.Prepare(ctx, opts, lifecycle.NeedsOf(opts, selected))
	return opts, clients, err
}
