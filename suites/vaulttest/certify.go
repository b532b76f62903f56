package vaulttest

import (
	"context"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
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
		err := v.prepareRun(ctx, &opts, opts)
		if err != nil {
			return err
		}
		r, err = conformance.Evaluate(ctx, opts)
		return err
	})
	return r
}

// prepareRun verifies that there is time for the checks of selection. On kind, it also creates what they need, and
// points opts at it.
func (v *Vault) prepareRun(ctx context.Context, opts *conformance.Options, selection conformance.Options) error {
	selected, err := selection.Selected()
	if err != nil {
		return err
	}
	traits, _ := v.Target.Traits(ctx) // only for the estimate; the run reports the error
	plan, err := selection.Plan(traits)
	if err != nil {
		return err
	}
	if err := requireTime(ctx, conformance.TimeoutFor(plan.Duration), "the profile"); err != nil {
		return err
	}
	if v.kind == nil {
		return nil
	}
	return v.kind.Prepare(ctx, opts, lifecycle.NeedsOf(*opts, selected))
}
