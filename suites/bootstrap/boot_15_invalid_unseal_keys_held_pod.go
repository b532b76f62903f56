package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/sidecar"
)

// bogusFirst is the number of invalid keys that reach a held Vault before the hold is removed. With a threshold of
// three, that is one complete invalid set and part of the next.
const bogusFirst = 4

// disturbHeld runs attempt n: it seals the active pod with a hold, and removes the hold while invalid keys are
// arriving. It records nothing if no credentials are allowed to seal Vault.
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
	if d.reopening > 0 && sidecar.AwaitsStart(ctx, r.Target, d.pod) {
		return d, r.Inconclusive("Vault in pod %s hung while sealing and was stopped, so no invalid key can reach it", d.pod)
	}
	watched, stop := context.WithTimeout(ctx, responseTimeout)
	defer stop()
	posting, endPosts := context.WithCancel(watched)
	defer endPosts()
	poster, closePoster, err := r.Target.Pod(ctx, d.pod)
	if err != nil {
		return d, r.ObservationError(err)
	}
	defer closePoster()
	posts, reached := make(chan []post, 1), make(chan struct{}, bogusFirst)
	go func() {
		posts <- postBogus(posting, poster, func() {
			select {
			case reached <- struct{}{}:
			default: // enough have been counted
			}
		})
	}()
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
	endPosts()
	d.observations, d.posts = observations, <-posts
	if ctx.Err() != nil {
		return d, r.ObservationError(watchErr)
	}
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return d, fmt.Errorf("%s after the hold on pod %s was removed: %w", trial.HealthyTimeout, d.pod, err)
	}
	return d, nil
}
