package keycheck

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

const (
	// settleTime is how long the keys in the storage must be unchanged before they are examined. It exceeds the time
	// between two writes of a rotation.
	settleTime = 2 * time.Second
	// upgradeReadTime is how long a standby must have had an upgrade key. Vault looks for one every 10 s.
	upgradeReadTime = 15 * time.Second
	// unsealTurns is the number of turns after which a Vault that has accepted the keys is expected to be unsealed. It
	// stays sealed if it joined with the previous keys, or seals itself whenever it is elected.
	unsealTurns = 3
	// reexamineInterval limits the reads of the keys while a problem remains.
	reexamineInterval = 30 * time.Second
)

// defect is a reason to restart this pod's Vault. The zero value means that no restart is needed.
type defect struct {
	why string
	// torn means that the restart repairs the storage, and blocked that it would not help.
	torn, blocked bool
}

// diagnosis is the state of the search for defects.
type diagnosis struct {
	rekey     string // see rekeyID
	term      uint32
	changedAt time.Time // of either
	// upgradeSince is when the upgrade key that Vault needs next was first seen.
	upgradeSince time.Time
	// leaderlessSince is set while this pod has a defect, and no pod is active.
	leaderlessSince time.Time
	// testedAt is when a restart was last found to be safe for this pod.
	testedAt time.Time
}

// rekeyID changes with the first and the last of a rekey's critical writes, but not when Vault only rewrites its keyring.
func rekeyID(e barrier.Entries) string {
	sum := sha256.Sum256(slices.Concat(e[barrier.RootKeyPath], e[barrier.SealKeyCopyPath]))
	return hex.EncodeToString(sum[:])
}

// repairable reports whether the storage has its final data, and no operator or command controls Vault.
func repairable(f machine.Facts) bool {
	return f.Answers && f.Initialised && f.Fresh == "" && !f.Loaded && !f.Restoring && !f.Rotating && !f.Held &&
		f.Standing.MayWrite()
}

// watch looks for a defect of this pod, and restarts Vault to repair it.
func (c *Checker) watch(ctx context.Context, now time.Time) {
	f := c.facts.Load()
	if f != nil && f.Rotating && f.Role == machine.Active {
		c.noteOwnKey(ctx)
	}
	if f == nil || !repairable(*f) || now.Before(c.pausedUntil) {
		c.fitSince = time.Time{}
		return
	}
	entries, err := c.readEntries(ctx)
	if err != nil {
		return // the check of the active pod reports it
	}
	rekey, term := rekeyID(entries), entries.Term()
	if rekey != c.rekey || term != c.term {
		if c.rekey != "" && rekey != c.rekey {
			c.stale = true
		}
		c.diagnosis = diagnosis{rekey: rekey, term: term, changedAt: now}
	}
	if now.Sub(c.changedAt) < settleTime {
		return
	}
	before := c.Control.KeyState()
	state := before
	missed := c.missedKey(*f, entries, &state, now)
	found := cmp.Or(c.tornRekey(ctx, *f, entries, &state, now), missed)
	if state != before {
		err = c.Control.SetKeyState(state)
	}
	if err != nil {
		found.blocked = true
		c.pausedUntil = now.Add(reexamineInterval)
		c.Log.Warn("cannot record the state of Vault's keys", "error", err.Error())
	}
	if c.stale && f.Role == machine.Active {
		c.requested.Store(true)
	}
	c.stale = false
	if found.why == "" || found.blocked {
		c.fitSince = time.Time{}
		c.Board.Warn(status.RestartNeeded, found.why)
		return
	}
	err = c.restartInTurn(ctx, *f, found, now)
	if err != nil {
		found.why += ". This pod is waiting: " + err.Error()
	}
	c.Board.Warn(status.RestartNeeded, found.why)
}

// noteOwnKey records the encryption key that this Vault has created, in case it is a standby when the rotation ends.
func (c *Checker) noteOwnKey(ctx context.Context) {
	state := c.Control.KeyState()
	entries, err := c.readEntries(ctx)
	if err == nil && entries.Term() > state.Term {
		state.Term = entries.Term()
		_ = c.Control.SetKeyState(state) // a failure costs at most a restart of this standby
	}
}

// missedKey finds a standby that lacks the newest encryption key, and would seal itself if it were elected. Vault gets
// that key only when it is unsealed, or from an upgrade key. It does not report which keys it has.
func (c *Checker) missedKey(f machine.Facts, entries barrier.Entries, state *control.KeyState, now time.Time) defect {
	switch {
	case entries.Term() == 0 || f.Sealed:
	case f.Role == machine.Active || state.Term == 0 || state.Term >= entries.Term():
		state.Term = entries.Term()
	case entries[barrier.UpgradePath(state.Term)] == nil:
		return defect{why: "this standby may lack Vault's newest encryption key, because it was absent during a key " +
			"rotation. The sidecar restarts it as soon as the other pods are ready"}
	case c.upgradeSince.IsZero():
		c.upgradeSince = now
	case now.Sub(c.upgradeSince) >= upgradeReadTime:
		state.Term, c.upgradeSince = state.Term+1, time.Time{}
	}
	return defect{}
}

// tornRekey examines each rekey once, and again while the keys fail. The recovery keys of a Vault with auto-unseal are
// replaced in one write.
func (c *Checker) tornRekey(ctx context.Context, f machine.Facts, entries barrier.Entries, state *control.KeyState,
	now time.Time) defect {
	last, failing := state.Examination, f.BadShares.Is() || c.Board.Keys().Result == status.KeysInvalid
	switch {
	case c.KMS != nil, entries.CheckFormat() != nil:
	case f.Sealed && !failing && c.sealedTurns.Load() < unsealTurns: // unsealing needs the key store's quota
	case last.Rekey != c.rekey,
		last.Repair != nil && !last.Repair.AppliesTo(entries),
		last.Repair == nil && (failing || last.Failed) && now.Sub(last.At).Abs() >= reexamineInterval:
		state.Examination = c.examine(ctx, entries)
	}
	return defect{why: state.Problem, torn: state.Repair != nil, blocked: state.Problem != "" && state.Repair == nil}
}

func (c *Checker) examine(ctx context.Context, entries barrier.Entries) control.Examination {
	c.busy.Store(true)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result := control.Examination{Rekey: c.rekey, At: time.Now()}
	repair, err := c.findRepair(ctx, entries)
	// The rest of the rekey may be in Raft's log, which Vault applies only once it is unsealed. The keyring then needs the
	// root key that this repair replaces.
	replaced := entries[barrier.RootKeyPath]
	if repair != nil && !bytes.Equal(replaced, repair.RootKey) {
		err = c.Ring.SaveRootKey(ctx, replaced)
		if err != nil {
			err = fmt.Errorf("%w, and the sidecar repairs that once it can write to the key store: %w", barrier.ErrTorn, err)
		}
	}
	switch {
	case errors.Is(err, barrier.ErrTorn):
		result.Problem, result.Failed = err.Error(), true
	case repair != nil:
		result.Problem, result.Repair = c.tornError().Error(), repair
	case err != nil:
		result.Failed = !errors.Is(err, barrier.ErrWrongKey)
	}
	return result
}

// findRepair returns nil and no error for consistent entries.
func (v Verifier) findRepair(ctx context.Context, entries barrier.Entries) (*barrier.Repair, error) {
	v.Log.Info(keys.Reading)
	shares, unread := v.Ring.AllShares(ctx)
	stored := seal.Keys(shares)
	defer stored.Wipe()
	_, keyring, err := stored.Open(entries)
	keyring.Wipe()
	switch {
	case err == nil && !keyring.StaleSealKey:
		return nil, nil
	case err != nil && !errors.Is(err, barrier.ErrTorn):
		return nil, cmp.Or(unread, err)
	}
	saved, err := v.Ring.SavedRootKeys(ctx)
	for _, rootKey := range slices.Insert(saved, 0, entries[barrier.RootKeyPath]) {
		repair := &barrier.Repair{Before: entries, RootKey: rootKey}
		_, keyring, err := stored.Open(repair.After())
		keyring.Wipe()
		if err == nil {
			return repair, nil
		}
	}
	cause := cmp.Or(unread, err, fmt.Errorf("enable the earlier versions of the secrets %s to -%d and %s. If the rekey was "+
		"not made by `bootstrap rotate`, restart no pod: copy any newer secrets, and restore the last snapshot before it",
		v.Ring.Share(0), v.Ring.Shares-1, v.Ring.ProofID()))
	return nil, fmt.Errorf("%w, and the sidecar cannot read the previous keys, which the repair requires: %w",
		barrier.ErrTorn, cause)
}
