package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/manifests"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// rehearseManifests implements upgrade rehearse --manifests.
func (u *upgradeCall) rehearseManifests(ctx context.Context, m manifestFlags, basePath string, timeout time.Duration) error {
	switch {
	case !u.cmd.Flags().Changed("base"):
		return usageErrorf("--manifests requires --base with the manifests that are deployed now")
	case m.path == "-" && basePath == "-":
		return usageErrorf("only one of --manifests and --base can be standard input: write the other to a file")
	}
	base, next, err := u.readChange(m, basePath)
	if err != nil {
		return err
	}
	result := rollout.NewRehearsal()
	if err := manifests.Compare(ctx, base, next, u.options.Namespace, result); err != nil {
		return coded{err, exitUsage}
	}
	if result.Answer == upgrade.No {
		result.Notes = append(result.Notes, "nothing was deployed, because the manifests already show that the change fails")
		return u.concludeRehearsal(ctx, result, report.Target{})
	}
	rehearsal := manifests.Rehearsal{Logf: logProgress}
	if rehearsal.Sandbox, err = u.newSandbox(ctx, base, m, ""); err != nil {
		return fmt.Errorf("--base: %w", err)
	}
	if rehearsal.Upgrade, err = rehearsal.Sandbox.PlanUpgrade(ctx, next); err != nil {
		return fmt.Errorf("--manifests: %w", withSandboxCode(err))
	}
	u.Env.Omit(images.ChaosMesh | images.Lab)
	return u.inSandbox(ctx, rehearsal.Sandbox, m, func() error {
		if err := u.setUp(u.Env.UpWithoutStack)(ctx); err != nil {
			return coded{err, exitInfrastructure}
		}
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("--timeout %s has passed", timeout))
		defer cancel()
		return u.concludeRehearsal(ctx, result, rehearsal.Run(ctx, result))
	})
}

func (u *upgradeCall) concludeRehearsal(ctx context.Context, result *rollout.Result, about report.Target) error {
	if err := u.printStep(result, result.Summary); err != nil {
		return err
	}
	if err := u.record(context.WithoutCancel(ctx), result.Report(about)); err != nil {
		return coded{err, exitInconclusive}
	}
	return withAnswerCode(result.Answer, errors.New("do not deploy the new manifests: see the reasons"),
		errors.New("cannot determine whether the new manifests are safe: see the reasons"))
}
