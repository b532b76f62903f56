// Package catchup detects when a newly unsealed Vault has caught up with the active one.
//
// A standby serves as soon as it is unsealed, but the Raft leader retries an unreachable follower with exponential
// backoff of up to ten seconds. Until then the standby responds and counts as a voter, but lacks all recent writes.
// If its pod were ready, Kubernetes would allow the next eviction, and the remaining pods could not commit a write.
// The pod is therefore not ready until it has caught up. After a defect, it must catch up again.
//
// If there were no writes, the standby lacks nothing, but the leader may still be backing off. Vault does not report
// this: the committed index in sys/leader is just the last index in the on-disk log. The applied index, however,
// grows only on contact with the leader. So the pod is ready once that index grows or the maximum backoff elapses.
package catchup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const (
	// leaderWait is how long a pod waits for an active Vault to compare with, whose client port may be closed to its
	// peers. Known lag has no timeout: stopping the next pod would lose the up-to-date majority.
	leaderWait = time.Minute
	// pause is the Raft leader's maximum retry backoff (10 ms, doubled ten times), plus time for the attempt.
	pause = 11 * time.Second
	// requestTimeout bounds one request to a Vault.
	requestTimeout = 500 * time.Millisecond
)

// Asker queries one Vault for the current leader and its applied Raft index.
type Asker interface {
	Leader(ctx context.Context) (vault.Leader, error)
}

// Gate stays closed until the local Vault has caught up. Without peers it is always open.
type Gate struct {
	Own   Asker
	Peers []Asker
	// Examined means that a standby must also wait for SetDefect.
	Examined bool
	Log      *slog.Logger

	mu sync.Mutex
	at Progress
	// seen is the active Vault's index at the last call of Trails.
	seen atomic.Uint64
}

// Progress is the catch-up state since Vault was unsealed.
type Progress struct {
	Open  bool      `json:"open"`
	Since time.Time `json:"since"` // time of the first query
	Goal  uint64    `json:"goal"`  // the active Vault's applied index at that time; 0 if unknown
	Began uint64    `json:"began"` // the local Vault's first reported applied index; 0 if unknown
	// Fit means that the standby passed its last examination. Otherwise, Defect has the reason, once there is one.
	Fit    bool   `json:"fit"`
	Defect string `json:"defect"`
}

// Progress returns the state to pass to Resume after the process restarts.
func (g *Gate) Progress() Progress {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.at
}

// Resume restores the state saved by a previous process.
func (g *Gate) Resume(at Progress) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at = at
}

// Shut closes the gate because the local Vault is sealed or down.
func (g *Gate) Shut() { g.Resume(Progress{}) }

// SetDefect records why the cluster cannot rely on the standby. An empty reason means that it can.
func (g *Gate) SetDefect(reason string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case reason != "" && g.at.Open:
		g.at = Progress{}
	case reason == "" && g.at.Defect != "":
		g.at.Goal, g.at.Since = 0, time.Time{} // the leader has moved on meanwhile
	}
	g.at.Fit, g.at.Defect = reason == "", reason
}

// Behind returns an error describing how the unsealed local Vault lags, or its defect. Once Vault has caught up, Behind
// returns nil until Shut is called or a defect is set.
func (g *Gate) Behind(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.at.Open || len(g.Peers) == 0 {
		return nil
	}
	if g.at.Since.IsZero() {
		g.at.Since = time.Now()
	}
	if g.at.Goal == 0 {
		g.at.Goal = g.active(ctx)
	}
	own, err := delay.Within(ctx, requestTimeout, g.Own.Leader)
	switch {
	case err != nil:
		return err
	case own.Self:
		g.at = Progress{Open: true}
		return nil
	case g.at.Began == 0:
		g.at.Began = own.Applied
	}
	if g.Examined && !g.at.Fit {
		return errors.New(cmp.Or(g.at.Defect, "the sidecar has not examined this standby yet"))
	}
	behind := g.behind(own)
	if behind != nil && g.at.Goal == 0 && time.Since(g.at.Since) > leaderWait {
		g.Log.Warn("cannot determine whether Vault has caught up with the leader; reporting the pod as ready anyway", "after", leaderWait.String(), "behind", behind.Error())
		behind = nil
	}
	g.at.Open = behind == nil
	return behind
}

// behind compares the local Vault with the goal. It must be called after the goal is set.
func (g *Gate) behind(own vault.Leader) error {
	switch {
	case g.at.Goal == 0:
		return errors.New("no Vault pod reports itself as active, so the replication lag is unknown")
	case own.Applied >= g.at.Goal && (own.Applied > g.at.Began || time.Since(g.at.Since) >= pause):
		return nil
	case own.Applied >= g.at.Goal:
		return fmt.Errorf("Vault is up to date but has not heard from the Raft leader since it was unsealed, which can take %s", pause)
	}
	return fmt.Errorf("Vault has applied the Raft log up to index %d and must reach %d, which the active pod has applied", own.Applied, g.at.Goal)
}

// Trails reports whether the standby has not even stored what the active Vault had applied at the previous call.
func (g *Gate) Trails(ctx context.Context, own vault.Leader) bool {
	return own.Stored < g.seen.Swap(g.active(ctx))
}

// active returns the active Vault's applied index, or 0 if no peer reports being active.
func (g *Gate) active(ctx context.Context) uint64 {
	indexes := make([]uint64, len(g.Peers))
	var wg sync.WaitGroup
	for i, peer := range g.Peers {
		wg.Go(func() {
			if l, err := delay.Within(ctx, requestTimeout, peer.Leader); err == nil && l.Self {
				indexes[i] = l.Applied
			}
		})
	}
	wg.Wait()
	return slices.Max(append(indexes, 0))
}
