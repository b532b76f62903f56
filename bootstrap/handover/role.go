package handover

import (
	"context"
	"log/slog"
	"time"
)

const (
	// holdTimeout bounds the delay of a step-down. It covers a second Raft election, and fits in moveTimeout.
	holdTimeout = 3 * time.Second
	// replicationDelay is how long the local Vault may need to learn of a successor that is already active. An idle
	// Raft leader sends its commit index every 50 to 100 ms.
	replicationDelay = 150 * time.Millisecond
)

// Role follows the roles that the local Vault announces; see the package documentation.
type Role struct {
	Files Files
	Peers []Vault
	Log   *slog.Logger
}

// Announced records Vault's new role for the script in Vault's container. During a handover, it returns from a
// step-down only when a peer is active, or after a timeout.
func (r *Role) Announced(ctx context.Context, active bool) {
	steppedDown, err := r.Files.setRole(active)
	if err != nil {
		r.Log.Warn("cannot record Vault's role, so Vault will not close its connections after a step-down", "error", err.Error())
	}
	if !steppedDown || !r.Files.inProgress() || len(r.Peers) == 0 {
		return
	}
	began := time.Now()
	if !r.awaitSuccessor(ctx) {
		r.Log.Warn("no other pod became active in time, so waiting requests will fail", "heldMs", time.Since(began).Milliseconds())
		return
	}
	sleep(ctx, replicationDelay)
	r.Log.Info("held Vault's requests until another pod was active", "heldMs", time.Since(began).Milliseconds())
}

// awaitSuccessor reports whether a peer became active in time. It cannot query the local Vault, which is blocked.
func (r *Role) awaitSuccessor(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()
	found := make(chan struct{}, len(r.Peers))
	for _, peer := range r.Peers {
		go func() {
			for ; ctx.Err() == nil; sleep(ctx, pollEvery/2) {
				leader, err := peer.Leader(ctx)
				if err == nil && leader.Self {
					found <- struct{}{}
					return
				}
			}
		}()
	}
	select {
	case <-found:
		return true
	case <-ctx.Done():
		return false
	}
}
