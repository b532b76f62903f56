package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// unsealTimeout is how long to wait for Vault to be unsealed after only its container restarted.
const unsealTimeout = 2 * time.Minute

// ErrLeft means that Vault is running but was not unsealed in time.
var ErrLeft = errors.New("Vault was not unsealed")

// RestartVault terminates a standby's Vault process without deleting the pod, as a crash would, and waits for recovery
// like Restart. It returns ErrLeft if Vault restarted but was not unsealed.
func RestartVault(ctx context.Context, r *conformance.Case, pod corev1.Pod) error {
	defer trial.Disturb(r, "Vault in standby "+pod.Name+" is terminated")()
	defer r.Guard.Recovering()()
	if err := trial.Apply(ctx, r, &fault.ProcessEnd{Env: r.Faults, Pod: pod.Name}); err != nil {
		return err
	}
	r.DeferCleanup(func(ctx context.Context) error { return replaceSealed(ctx, r.Target, r.Faults, pod) })
	k := sealTimer{Pod: pod.Name, restarts: map[string]int32{}}
	for _, c := range pod.Status.ContainerStatuses {
		k.restarts[c.Name] = c.RestartCount
	}
	if err := back(ctx, r, &k, BackWithin, unsealTimeout); err != nil {
		return fmt.Errorf("after the Vault container restarted in the same pod, %w", err)
	}
	return nil
}

// replaceSealed deletes the pod if it is still sealed, for example after an interrupted run. Some unsealers handle
// only new pods.
func replaceSealed(ctx context.Context, t *target.Target, faults *fault.Env, pod corev1.Pod) error {
	states, err := t.State(ctx)
	if err != nil {
		return err
	}
	for _, s := range states {
		if s.Pod.UID != pod.UID || s.Err != nil || !s.Initialized || !s.Sealed {
			continue
		}
		permit, err := faults.Decide(ctx, fault.Disruption{Pods: []corev1.Pod{s.Pod}, Repair: true})
		if err != nil {
			return fmt.Errorf("pod %s is still sealed and was not replaced, so unseal it manually: %w", pod.Name, err)
		}
		if err := faults.RecordDeletion(ctx, func(p corev1.Pod) bool { return p.UID == pod.UID }); err != nil {
			return err
		}
		if err := permit.Delete(ctx, &s.Pod); kube.IgnoreReplaced(err) != nil {
			return fmt.Errorf("deleting pod %s, which is still sealed: %w", pod.Name, err)
		}
	}
	return nil
}
