package experiment

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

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
// Vault stays unhealthy, the run continues anyway.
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
		slog.Warn("Vault is not healthy, so the run continues with its current state", "reason", err.Error())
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
