package run

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/released"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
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
	kept, err := rn.vault.Claim(ctx, rn.vault.target, experiment.ClaimOptions{
		Power: rn.vault.clients.Power, KeyStore: rn.vault.clients.CustodySwitch, AwaitHealthy: true,
	})
	rn.results.remarkKept(kept)
	if err != nil {
		return err
	}
	rn.results.secrets.read(ctx, rn.vault.target)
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

// setUpAudit is the rest of the setup of a run that only reads. It takes no lock, reverts no earlier faults and records
// no metrics, because that requires a token of its own.
func (rn *runner) setUpAudit(ctx context.Context) error {
	err := rn.inspector.inspectWithoutLock(ctx)
	if err == nil {
		rn.checker.readSize(ctx)
	}
	return err
}

// prepareProber chooses between a preloaded image and streaming. It obtains the prober before the first check, because
// compiling it may take longer than a check's timeout, and would compete with the measurements for CPU.
func (in *inspector) prepareProber(ctx context.Context) error {
	faults := slices.ContainsFunc(in.plan.selection(), isChaos)
	ownPods := slices.ContainsFunc(conformance.Checks(), func(c conformance.Check) bool {
		return c.Concurrency == conformance.OwnPods && in.plan.selects(c.ID)
	})
	nodes, err := in.vault.target.Nodes(ctx)
	if err != nil {
		return err
	}
	in.vault.defaultProber = cmp.Or(probe.ChooseImage("", nodes), probe.NoImage)
	if in.vault.proberImage(in.plan.opts) != probe.NoImage || !faults && !ownPods {
		return nil
	}
	placement, err := in.vault.target.HelperPlacement(ctx)
	if err != nil {
		return err
	}
	var tried []string
	var failures []error
	for _, n := range nodes {
		arch := n.Status.NodeInfo.Architecture
		if arch == "" || slices.Contains(tried, arch) ||
			!kube.TakesPods(&n, corev1.PodSpec{NodeSelector: placement.NodeSelector, Tolerations: placement.Tolerations}) {
			continue
		}
		tried = append(tried, arch)
		if _, err := released.Prober(ctx, arch); err != nil {
			failures = append(failures, err)
		}
	}
	switch {
	case len(failures) == 0:
	case faults && len(failures) == len(tried): // do not restart standbys for faults that cannot be measured
		return probe.WithImageHint(failures[0])
	default:
		slog.Warn("checks that run the prober may be inconclusive", "reason", probe.WithImageHint(errors.Join(failures...)).Error())
	}
	return nil
}
