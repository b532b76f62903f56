package keycheck

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Route repeats the check, and returns its result.
const Route = "GET /keys"

const (
	// interval and timeout add up to less than an hour.
	interval, timeout = 55 * time.Minute, 2 * time.Minute
	// retryInterval follows invalid keys, or a failure that may pass.
	retryInterval = 5 * time.Minute
	// requestInterval limits the reads of the keys that requests can cause.
	requestInterval = 2 * time.Second
	// responseTimeout is how long a request waits for its check.
	responseTimeout = 8 * time.Second
	pollInterval    = 250 * time.Millisecond
	// watchInterval is how often the storage is read, and freshTimeout how long a decision to stop Vault waits for that.
	watchInterval, freshTimeout = 500 * time.Millisecond, 200 * time.Millisecond
)

// Checker verifies the keys when its Vault becomes active, after a rekey, and hourly. In every pod, it also watches for
// the defects that a restart repairs.
type Checker struct {
	Verifier
	Vault   *vault.Client
	Peers   map[string]*vault.Client // by pod name
	Control control.Dir
	// CheckPod returns an error if a hold or a mounted file might keep Vault from serving after a restart.
	CheckPod func(context.Context) error
	Board    *status.Board

	active, requested, busy atomic.Bool
	facts                   atomic.Pointer[machine.Facts]
	entries                 atomic.Pointer[barrier.Entries] // as they were last read
	sealedTurns             atomic.Int64                    // in a row, without an error of unsealing

	// Only Run's goroutine uses the remaining fields.
	diagnosis
	stale       bool      // the last check is from before a rekey
	pausedUntil time.Time // after a restart or a step-down
	fitSince    time.Time // since when the other pods could serve without this one, which has a defect
	applied     uint64    // this pod's Raft index when the other pods were last queried
}

// Observe passes on what the sidecar knows about Vault, once in each turn of its state machine.
func (c *Checker) Observe(f machine.Facts) {
	c.facts.Store(&f)
	if f.Answers && f.Sealed && !f.Held && !f.TooFew && !f.Custody.Is() && !f.Unsealing.Is() {
		c.sealedTurns.Add(1)
	} else {
		c.sealedTurns.Store(0)
	}
}

// Role starts or stops the checks.
func (c *Checker) Role(active bool) {
	c.active.Store(active)
	if !active {
		c.requested.Store(false)
		c.publish(status.Keys{})
	}
}

func (c *Checker) publish(result status.Keys) {
	c.Board.SetKeys(result)
	c.Board.Warn(status.OutdatedKeys, result.Outdated)
}

// Busy reports whether a check is running or requested, or a restart is imminent.
func (c *Checker) Busy() bool { return c.busy.Load() || c.requested.Load() }

// Run checks until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	for ; ctx.Err() == nil; delay.Sleep(ctx, watchInterval) {
		if c.active.Load() && due(c.Board.Keys(), c.requested.Load(), time.Now()) {
			c.check(ctx)
		}
		c.watch(ctx, time.Now())
		c.busy.Store(!c.fitSince.IsZero())
	}
}

func (c *Checker) readEntries(ctx context.Context) (barrier.Entries, error) {
	entries, err := c.Control.KeyEntries(ctx)
	if err == nil {
		c.entries.Store(&entries)
	}
	return entries, err
}

// Verify returns an error unless the stored keys, including any recovery keys, match this pod's storage.
func (c *Checker) Verify(ctx context.Context) error {
	_, err := c.verifyStorage(ctx)
	return err
}

func (c *Checker) verifyStorage(ctx context.Context) (versions, error) {
	entries, err := c.readEntries(ctx)
	if err != nil {
		return versions{}, err
	}
	return c.verify(ctx, entries)
}

// CanRestart returns an error unless this pod would unseal after a restart.
func (c *Checker) CanRestart(ctx context.Context) error {
	err := c.CheckPod(ctx)
	if err != nil {
		return err
	}
	if c.KMS != nil {
		err = c.KMS.Check(ctx)
		if err != nil {
			return err
		}
	}
	// A container with a stalled disk may not respond, but Vault then does not change its keys either.
	_, err = delay.Within(ctx, freshTimeout, c.readEntries)
	entries := c.entries.Load()
	if entries == nil {
		return err
	}
	repair := c.Control.KeyState().Repair
	if repair != nil && repair.AppliesTo(*entries) {
		return c.Opens(ctx, repair.After())
	}
	return c.Opens(ctx, *entries)
}

func due(last status.Keys, requested bool, now time.Time) bool {
	age := now.Sub(last.At).Abs() // the clock may have been set back
	return age >= last.Next.Sub(last.At) || requested && age >= requestInterval
}

func (c *Checker) check(ctx context.Context) {
	c.busy.Store(true)
	c.requested.Store(false)
	now := time.Now().UTC()
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	needed, err := c.verifyStorage(bounded)
	last := c.Board.Keys()
	result := status.Keys{Result: status.KeysVerified, At: now, Next: now.Add(interval),
		Versions: needed.bySecret, Outdated: c.outdatedWarning(needed)}
	switch {
	case ctx.Err() != nil:
		return
	case isInvalid(err):
		result.Result, result.Why, result.Next = status.KeysInvalid, err.Error(), now.Add(retryInterval)
		c.Log.Error(result.Why)
	case err != nil && last.Result == status.KeysInvalid && !errors.Is(err, custody.ErrDenied):
		result.Result, result.Why, result.Next = last.Result, last.Why, now.Add(retryInterval) // the alert must not resolve
	case err != nil:
		result.Result, result.Why = status.KeysNotVerified, err.Error()
		result.Outdated = last.Outdated
		if !errors.Is(err, custody.ErrDenied) { // the pods' access to recovery keys is usually revoked
			result.Next = now.Add(retryInterval)
		}
	}
	c.publish(result)
}

// ServeHTTP serves [Route], with which an audit detects a rekey since the last check.
func (c *Checker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), responseTimeout)
	defer cancel()
	begin := time.Now()
	c.requested.Store(true)
	var result status.Keys
	err := vault.Await(ctx, pollInterval, func(context.Context) (bool, error) {
		result = c.Board.Keys()
		return result.At.After(begin), nil
	})
	if err != nil && result.Result != status.KeysInvalid {
		result.Result, result.Why = status.KeysNotVerified, "the sidecar did not complete a check within "+responseTimeout.String()
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // the caller may be gone
}
