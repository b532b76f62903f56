package run

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/released"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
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

const (
	// recoveryTimeout is how long Vault may take to become healthy after this or another command reverted a fault: a
	// node boots, and its pod unseals.
	recoveryTimeout = 3 * time.Minute
	// minRecoveryWait applies to a Vault that has been unhealthy for longer than that, because a node that was just
	// powered on reports nothing for its first seconds.
	minRecoveryWait = 30 * time.Second
)

// recoveringVault is the part of target.Target that waitForRecovery uses.
type recoveringVault interface {
	State(context.Context) ([]target.PodState, error)
	Nodes(context.Context) ([]corev1.Node, error)
	Healthy([]target.PodState) error
	WaitHealthy(context.Context) ([]target.PodState, error)
}

// waitForRecovery waits until Vault is healthy, so that this run does not report damage from an earlier one. If
// Vault stays unhealthy, the checks run against it anyway.
func waitForRecovery(ctx context.Context, undone fault.Recovered, vault recoveringVault) {
	states, err := vault.State(ctx)
	if err == nil {
		err = vault.Healthy(states)
	}
	if err == nil {
		return
	}
	timeout := recoveryTimeout
	if len(undone.Removed) == 0 {
		nodes, _ := vault.Nodes(ctx) // on error, rely on the pod states only
		timeout = recoveryWait(states, nodes, time.Now())
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	slog.Warn("waiting for Vault to become healthy",
		"timeout", timeout.Round(time.Second).String(), "revertedFaults", len(undone.Removed), "reason", err.Error())
	if _, err := vault.WaitHealthy(ctx); err != nil {
		slog.Warn("Vault is not healthy, so the checks run against its current state", "reason", err.Error())
	}
}

// recoveryWait returns how long to wait for an unhealthy Vault: until recoveryTimeout after a pod last became
// unhealthy, or the Ready condition of its node changed.
func recoveryWait(states []target.PodState, nodes []corev1.Node, now time.Time) time.Duration {
	var last time.Time
	for _, s := range states {
		if s.Unsealed() && s.ReadyAsDesigned() {
			continue
		}
		last = timeline.Later(last, unreadySince(&s.Pod, now))
		last = timeline.Later(last, changedAt(s.Pod.Spec.NodeName, nodes))
	}
	if last.IsZero() { // a pod has yet to be created or to become active
		last = now
	}
	return min(max(recoveryTimeout-now.Sub(last), minRecoveryWait), recoveryTimeout)
}

// unreadySince returns when Kubernetes noticed that a pod is unhealthy, or now if it has not noticed yet. The pods of
// a node that has just failed are still reported as Ready.
func unreadySince(pod *corev1.Pod, now time.Time) time.Time {
	if target.PodReady(pod) {
		return now
	}
	if pod.DeletionTimestamp != nil {
		return pod.DeletionTimestamp.Time
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.LastTransitionTime.Time
		}
	}
	return pod.CreationTimestamp.Time
}

// changedAt returns the last transition time of a node's Ready condition, or zero if it is unknown.
func changedAt(name string, nodes []corev1.Node) time.Time {
	for _, n := range nodes {
		for _, c := range n.Status.Conditions {
			if n.Name == name && c.Type == corev1.NodeReady {
				return c.LastTransitionTime.Time
			}
		}
	}
	return time.Time{}
}
