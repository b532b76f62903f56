package handover

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// holdTimeout is how long a step-down is delayed while no peer is loading. It covers a second Raft election, and the
	// query that shows that its winner is loading.
	holdTimeout = 5 * time.Second
	// replicationDelay is how long the local Vault may need to learn of a successor that is already active. An idle
	// Raft leader sends its commit index every 50 to 100 ms.
	replicationDelay = 150 * time.Millisecond
)

// Role follows the roles that the local Vault announces; see the package documentation.
type Role struct {
	Control control.Dir
	Peers   []Vault
	Log     *slog.Logger
}

// Announced records Vault's new role for the supervisor. During a handover, it returns from a
// step-down only when a peer is active, or when no peer makes progress.
func (r *Role) Announced(ctx context.Context, active bool) {
	steppedDown, err := r.Control.SetRole(active)
	if err != nil {
		r.Log.Warn("cannot record Vault's role, so Vault will not close its connections after a step-down", "error", err.Error())
	}
	if !steppedDown || !r.Control.InProgress() || len(r.Peers) == 0 {
		return
	}
	began := time.Now()
	if !r.awaitSuccessor(ctx) {
		r.Log.Warn("no other pod became active in time, so waiting requests will fail", "heldMs", time.Since(began).Milliseconds())
		return
	}
	r.Log.Info("held Vault's requests until another pod was active", "heldMs", time.Since(began).Milliseconds())
}

// awaitSuccessor reports whether a peer became active in time. It cannot query the local Vault, which is blocked.
func (r *Role) awaitSuccessor(ctx context.Context) bool {
	ctx, cancel := context.WithDeadline(ctx, r.Control.State().Process.StoppingSince.Add(Budget))
	defer cancel()
	stalled := time.NewTimer(holdTimeout)
	defer stalled.Stop()
	found := make(chan struct{}, len(r.Peers))
	for _, peer := range r.Peers {
		go func() {
			for ; ctx.Err() == nil; delay.Sleep(ctx, pollEvery/2) {
				active, loading := queryPeer(ctx, peer)
				if !active && !loading {
					continue
				}
				stalled.Reset(holdTimeout)
				if active && staysActive(ctx, peer) {
					found <- struct{}{}
					return
				}
			}
		}()
	}
	select {
	case <-found:
		return true
	case <-stalled.C:
	case <-ctx.Done():
	}
	return false
}

// staysActive reports whether a peer is still active after replicationDelay. A Vault that lost its Raft lease while it
// was loading is active for a moment.
func staysActive(ctx context.Context, peer Vault) bool {
	delay.Sleep(ctx, replicationDelay)
	active, _ := queryPeer(ctx, peer)
	return active
}

// handshaker is a peer that can open a new TLS connection.
type handshaker interface {
	Certificate(ctx context.Context) (*x509.Certificate, error)
}

// queryPeer determines a peer's state. A loading Vault responds to no query of its role, but unlike an unreachable or
// frozen one, it completes a TLS handshake.
func queryPeer(ctx context.Context, peer Vault) (active, loading bool) {
	leader, err := delay.Within(ctx, leaderTimeout, peer.Leader)
	connection, canConnect := peer.(handshaker)
	if !errors.Is(err, context.DeadlineExceeded) || !canConnect {
		return leader.Self, false
	}
	_, err = connection.Certificate(ctx)
	return false, err == nil
}
