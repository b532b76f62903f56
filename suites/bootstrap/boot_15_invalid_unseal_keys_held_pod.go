package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// bogusFirst is the number of invalid keys that reach a held Vault before the hold is removed. With a threshold of
// three, that is one complete invalid set and part of the next.
const bogusFirst = 4

// heldAttempts limits how often the active pod is sealed. A leader that was once partitioned can hang while it seals
// (hashicorp/raft#612). After the first hang, the check has restarted Vault in every pod, so a second one is unlikely.
const heldAttempts = 3

// errVaultStopped means that an attempt submitted no invalid key, because Vault was not running.
var errVaultStopped = errors.New("Vault was stopped while it sealed, and does not start during a hold")

// repeatIfStopped calls attempt, with n starting at first, until it finds a running Vault. An attempt is discarded only
// before its first invalid key, so the decision is independent of the result.
func repeatIfStopped(r *conformance.Case, first int, attempt func(n int) (disturbance, error)) (disturbance, error) {
	for n := first; ; n++ {
		d, err := attempt(n)
		if !errors.Is(err, errVaultStopped) {
			return d, err
		}
		if n-first+1 == heldAttempts {
			return d, r.Inconclusive("no invalid unseal key was submitted in %d attempts: %w", heldAttempts, err)
		}
		r.Repeat(fmt.Errorf("the attempt on pod %s was discarded before its first invalid unseal key: %w", d.pod, err))
	}
}

// disturbHeld runs attempt n: it seals the active pod with a hold, and removes the hold while invalid keys are
// arriving. It records nothing if no credentials are allowed to seal Vault. It returns errVaultStopped only after
// Vault is healthy again.
func disturbHeld(ctx context.Context, r *conformance.Case, n int) (disturbance, error) {
	active, err := r.Target.Active(ctx)
	if err != nil {
		return disturbance{}, r.ObservationError(err)
	}
	d := disturbance{pod: active.Pod.Name, reopening: sidecar.SealOf(r.Target, r.Traits).Reopening(ctx, active.Pod.Spec.NodeName)}
	held := &fault.HeldSeal{Env: r.Faults, Pod: d.pod, Seal: func(ctx context.Context) error { return sealActive(ctx, r.Target) }}
	seal, err := trial.Inject(ctx, r, n, held)
	if errors.Is(err, target.ErrNoPrivilege) {
		return d, nil
	}
	if err != nil {
		return d, err
	}
	defer seal.Report(ctx)
	if err := seal.Witness(ctx); err != nil {
		return d, err
	}
	stopped, err := stoppedWhileHeld(ctx, r, d.pod)
	if err != nil {
		return d, r.ObservationError(err)
	}
	if stopped {
		if err := seal.Undo(ctx); err != nil {
			return d, err
		}
		return d, cmp.Or(waitHealthyAfterHold(ctx, r, d.pod), errVaultStopped)
	}
	watched, stop := context.WithTimeout(ctx, responseTimeout)
	defer stop()
	reached := make(chan struct{}, bogusFirst)
	endPosts, err := startPosting(watched, r.Target, d.pod, func() {
		select {
		case reached <- struct{}{}:
		default: // enough have been counted
		}
	})
	if err != nil {
		return d, r.ObservationError(err)
	}
	defer endPosts()
	for i := range bogusFirst {
		select {
		case <-reached:
		case <-watched.Done():
			return d, r.ObservationError(fmt.Errorf("%d of %d invalid unseal keys reached pod %s in %s: %w", i, bogusFirst, d.pod, responseTimeout, context.Cause(watched)))
		}
	}
	d.from = time.Now()
	if err := seal.Undo(ctx); err != nil {
		return d, err
	}
	observations, watchErr := r.Target.WatchSeal(watched, d.pod, fastPollInterval, target.SealObservation.Open)
	d.observations, d.posts = observations, endPosts()
	if ctx.Err() != nil {
		return d, r.ObservationError(watchErr)
	}
	return d, waitHealthyAfterHold(ctx, r, d.pod)
}

// stoppedWhileHeld reports whether the sidecar keeps Vault in a held pod from starting, which it does only with
// auto-unseal. The sidecar notices a new container with a delay, so this polls until Vault or the sidecar responds.
func stoppedWhileHeld(ctx context.Context, r *conformance.Case, pod string) (stopped bool, err error) {
	if !r.Traits.AutoUnseal() {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	_, err = r.Target.WatchSeal(ctx, pod, pollInterval, func(seen target.SealObservation) bool {
		stopped = seen.Err != nil && sidecar.AwaitsStart(ctx, r.Target, pod)
		return seen.Err == nil || stopped
	})
	if err != nil {
		return false, fmt.Errorf("Vault in the held pod %s neither responds nor waits for its sidecar: %w", pod, err)
	}
	return stopped, nil
}

// waitHealthyAfterHold returns a failure if Vault does not recover after the hold on a pod was removed.
func waitHealthyAfterHold(ctx context.Context, r *conformance.Case, pod string) error {
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return fmt.Errorf("%s after the hold on pod %s was removed: %w", trial.HealthyTimeout, pod, err)
	}
	return nil
}
