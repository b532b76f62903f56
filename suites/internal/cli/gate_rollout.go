package cli

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/manifests"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// rollOut deploys base on the kind cluster, and replaces it with next under load.
func (g *gateCall) rollOut(ctx context.Context, base, next *manifest.Set) (result *rollout.Result, about report.Target, err error) {
	defer func() {
		if ExitCode(err) == exitInfrastructure {
			err = fmt.Errorf("%w: %w", upgrade.ErrCluster, err)
		}
	}()
	change := manifests.Rollout{Logf: logProgress}
	change.Sandbox, err = g.newSandbox(ctx, base, "")
	if err != nil {
		return nil, about, fmt.Errorf("--base: %w", err)
	}
	change.Upgrade, err = change.Sandbox.PlanUpgrade(ctx, next)
	if err != nil {
		return nil, about, fmt.Errorf("--manifests: %w", withSandboxCode(err))
	}
	g.Env.OmitChaosMesh(true)
	err = g.inSandbox(ctx, change.Sandbox, func() error {
		if err := g.setUp(g.Env.UpWithoutStack)(ctx); err != nil {
			return coded{err, exitInfrastructure}
		}
		timeout := g.opts.Rehearsal.Timeout
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("--timeout %s has passed", timeout))
		defer cancel()
		result, about = change.Run(ctx)
		return nil
	})
	return result, about, err
}
