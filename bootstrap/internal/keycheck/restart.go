package keycheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

const (
	// All pods can have the same defect, but only one may stop at a time. They take turns by the clock, and act only in
	// the first half of their turn, so that the next pod sees the result.
	turnLength = 4 * time.Second
	// activeWait lets the standbys go first, so that leadership moves only once.
	activeWait = 15 * time.Second
	// leaderlessWait exceeds an election, and peerTimeout bounds one request to a pod.
	leaderlessWait, peerTimeout = 5 * time.Second, time.Second
	// restartPause is the time in which Vault stops or steps down.
	restartPause = 5 * time.Second
)

var errNoLeader = errors.New("no pod is active")

// restartInTurn restarts Vault, or returns why it must keep running. An active Vault steps down, and is restarted later.
func (c *Checker) restartInTurn(ctx context.Context, f machine.Facts, found defect, now time.Time) error {
	if !f.Sealed && len(c.Peers) > 0 {
		ready, err := c.awaitTurn(ctx, f, found, now)
		if !ready {
			return err
		}
	}
	if now.Sub(c.testedAt) > reexamineInterval {
		// This can outlast the turn, so only a later call acts on it.
		err := c.CanRestart(ctx)
		if err != nil {
			c.pausedUntil = now.Add(reexamineInterval)
			return err
		}
		c.testedAt = time.Now()
		return nil
	}
	c.diagnosis, c.pausedUntil = diagnosis{}, now.Add(restartPause)
	if f.Role == machine.Active && len(c.Peers) > 0 {
		c.Log.Warn("Vault steps down before its restart", "why", found.why)
		return c.stepDown(ctx)
	}
	c.Log.Warn("restarting Vault", "why", found.why)
	return c.Control.Restart()
}

// awaitTurn reports whether the cluster can do without this pod now.
func (c *Checker) awaitTurn(ctx context.Context, f machine.Facts, found defect, now time.Time) (bool, error) {
	err := c.checkPeers(ctx)
	if !errors.Is(err, errNoLeader) {
		c.leaderlessSince = time.Time{}
	} else if c.leaderlessSince.IsZero() {
		c.leaderlessSince = now
	}
	if err != nil {
		c.fitSince = time.Time{}
		// After some torn rekeys, each pod that is elected seals itself. A restart then interrupts nothing.
		leaderless := errors.Is(err, errNoLeader) && now.Sub(c.leaderlessSince) >= leaderlessWait
		return found.torn && leaderless, err
	}
	if c.fitSince.IsZero() {
		c.fitSince = now
	}
	if f.Role == machine.Active && now.Sub(c.fitSince) < activeWait {
		return false, nil
	}
	return hasTurn(time.Now(), f.Ordinal, len(c.Peers)+1), nil
}

func hasTurn(now time.Time, ordinal, pods int) bool {
	half := now.UnixNano() / int64(turnLength/2)
	return half%int64(2*pods) == int64(2*ordinal)
}

// checkPeers returns an error unless a pod is active, and all other pods are unsealed and up to date.
func (c *Checker) checkPeers(ctx context.Context) error {
	own, _ := delay.Within(ctx, peerTimeout, c.Vault.Leader) // a standby that lacks a key can fail
	active := own.Self
	var unfit error
	for pod, peer := range c.Peers {
		leader, err := delay.Within(ctx, peerTimeout, peer.Leader)
		active = active || leader.Self
		// The index of the previous call is the goal, because a follower is always slightly behind.
		fit := err == nil && leader.Applied >= c.applied
		_, rejected := errors.AsType[*api.ResponseError](err)
		if rejected { // a standby that lacks a key cannot decrypt the leader's address, but it votes
			status, err := delay.Within(ctx, peerTimeout, peer.SealStatus)
			fit = err == nil && !status.Sealed
		}
		if !fit {
			unfit = fmt.Errorf("%s is sealed, unreachable or behind", pod)
		}
	}
	c.applied = own.Applied
	if !active {
		return errNoLeader
	}
	return unfit
}

func (c *Checker) stepDown(ctx context.Context) error {
	token, err := c.Ring.Get(ctx, c.Ring.Handover())
	if err != nil {
		return err
	}
	defer clear(token)
	return c.Vault.StepDown(ctx, token)
}
