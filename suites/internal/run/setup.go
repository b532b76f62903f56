package run

import (
	"context"
	"log/slog"
)

// setUp discovers the target and reverts the faults of earlier runs. An error means that nothing can be tested.
func (rn *runner) setUp(ctx context.Context) error {
	defer heartbeat(rn.plan.opts.Out, "inspecting Vault and preparing the checks")()
	if err := rn.inspector.find(ctx, false); err != nil {
		return err
	}
	if rn.vault.target.ReadsOnly() {
		return rn.setUpAudit(ctx)
	}
	if err := rn.changes.takeOver(ctx); err != nil {
		return err
	}
	rn.results.secrets.read(ctx, rn.vault.target)
	rn.changes.recordMetrics(ctx)
	if err := rn.inspector.inspectTarget(ctx); err != nil {
		return err
	}
	if err := rn.startGuard(ctx); err != nil {
		return err
	}
	if note := rn.inspector.refusalNote(ctx, rn.plan.preview()); note != "" {
		slog.Warn(note)
	}
	if !rn.plan.testVault { // an unattended run may not have printed its plan
		for _, warning := range rn.inspector.recoveryWarnings(ctx, rn.plan.preview()) {
			slog.Warn(warning)
		}
	}
	if err := rn.inspector.checkToken(ctx); err != nil {
		return err
	}
	rn.inspector.warnOfBlockedProber(ctx)
	rn.checker.readSize(ctx)
	if err := rn.inspector.prepareProber(ctx); err != nil {
		return err
	}
	if err := rn.inspector.allowForRouting(ctx); err != nil {
		return err
	}
	rn.vault.target.TrustTemplates()
	if len(rn.plan.preview().Disruptions) > 0 {
		rn.recorder.startRecord(ctx)
	}
	return rn.changes.arrangeUnsealing(ctx)
}

// setUpAudit is the rest of the setup of a run that only reads.
func (rn *runner) setUpAudit(ctx context.Context) error {
	err := rn.inspector.inspectForAudit(ctx)
	if err == nil {
		rn.checker.readSize(ctx)
	}
	return err
}
