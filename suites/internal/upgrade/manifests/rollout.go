// Package manifests rolls out a change of a team's rendered manifests on the kind cluster, for
// `vaultproof gate --rollout`.
package manifests

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// Rollout is a planned change from the manifests of a sandbox to newer ones.
type Rollout struct {
	Sandbox *sandbox.Sandbox
	Upgrade *sandbox.Upgrade
	// Logf prints a line of progress.
	Logf func(format string, args ...any)
}

// Run deploys the old manifests, stores data, and changes to the new manifests under load. Only a failure with the new
// manifests is a NO. It also returns the description of the Vault; the caller removes the sandbox.
func (r Rollout) Run(ctx context.Context) (result *rollout.Result, about report.Target) {
	result = rollout.NewRehearsal()
	for _, hidden := range r.Upgrade.Unrehearsed {
		result.Object(report.CannotTell, hidden)
	}
	if err := r.run(ctx, result, &about); err != nil {
		result.Object(report.CannotTell, errortext.Why(err))
	}
	result.Substitutions = r.Upgrade.Substitutions()
	return result, about
}

func (r Rollout) run(ctx context.Context, result *rollout.Result, about *report.Target) error {
	r.Logf("deploying the old manifests")
	if err := r.Sandbox.Deploy(ctx); err != nil {
		return fmt.Errorf("the old manifests did not start: %w", err)
	}
	if err := r.Upgrade.Prepare(ctx); err != nil {
		return fmt.Errorf("preparing the new manifests: %w", err)
	}
	// The journal would only refer to the sandbox, which does not outlive it.
	journal, err := os.MkdirTemp("", "vaultproof-rehearsal-")
	if err != nil {
		return fmt.Errorf("creating a directory for the journal: %w", err)
	}
	defer os.RemoveAll(journal)
	vault, err := measure.InSandbox(ctx, r.Sandbox, measure.Options{Artifacts: journal})
	if err != nil {
		return err
	}
	if *about, err = vaultversion.About(ctx, vault.Target); err != nil {
		return err
	}
	if err := requireDurableData(ctx, vault.Target); err != nil {
		return err
	}
	r.Logf("storing test data")
	var stored testData
	if err := vault.WithRoot(ctx, stored.write); err != nil {
		return fmt.Errorf("storing test data: %w", err)
	}
	recovered, err := rollout.Replace(ctx, vault, result, r.apply, r.Logf)
	if err != nil || !recovered {
		return err
	}
	r.Logf("verifying the test data")
	err = vault.WithRoot(ctx, stored.verify)
	if response := (*api.ResponseError)(nil); errors.Is(err, errDataChanged) || errors.As(err, &response) && response.StatusCode < 500 {
		result.Object(report.No, "data that was stored with the old manifests is not usable with the new ones: "+errortext.Why(err))
		return nil
	} else if err != nil {
		return fmt.Errorf("verifying the test data: %w", err)
	}
	result.Notes = append(result.Notes, fmt.Sprintf("%d secrets, a policy, a token and a transit key from before the change were verified", secretCount))
	return nil
}

func (r Rollout) apply(ctx context.Context) error {
	err := r.Upgrade.Apply(ctx)
	if errors.Is(err, sandbox.ErrManifests) {
		return fmt.Errorf("%w: %w", rollout.ErrRejected, err)
	}
	return err
}
