package keycheck

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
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
)

// Checker verifies the keys when its Vault becomes active, and then hourly.
type Checker struct {
	Vault *vault.Client
	Ring  *keys.Ring
	KMS   *kms.Key // nil for a Shamir seal
	Board *status.Board
	Log   *slog.Logger

	active, requested, checking atomic.Bool
}

// Role starts or stops the checks.
func (c *Checker) Role(active bool) {
	c.active.Store(active)
	if !active {
		c.requested.Store(false)
		c.Board.SetKeys(status.Keys{})
	}
}

// Busy reports whether a check is running or requested.
func (c *Checker) Busy() bool { return c.checking.Load() || c.requested.Load() }

// Run checks until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	_ = vault.Await(ctx, pollInterval, func(ctx context.Context) (bool, error) {
		if c.active.Load() && due(c.Board.Keys(), c.requested.Load(), time.Now()) {
			c.check(ctx)
		}
		return false, nil
	})
}

func due(last status.Keys, requested bool, now time.Time) bool {
	age := now.Sub(last.At).Abs() // the clock may have been set back
	return age >= last.Next.Sub(last.At) || requested && age >= requestInterval
}

func (c *Checker) check(ctx context.Context) {
	c.checking.Store(true)
	defer c.checking.Store(false)
	c.requested.Store(false)
	now := time.Now().UTC()
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := c.verify(bounded)
	last := c.Board.Keys()
	result := status.Keys{Result: status.KeysVerified, At: now, Next: now.Add(interval)}
	switch {
	case ctx.Err() != nil:
		return
	case errors.Is(err, errInvalid):
		result.Result, result.Why, result.Next = status.KeysInvalid, err.Error(), now.Add(retryInterval)
		c.Log.Error(result.Why)
	case err != nil && last.Result == status.KeysInvalid && !errors.Is(err, custody.ErrDenied):
		result.Result, result.Why, result.Next = last.Result, last.Why, now.Add(retryInterval) // the alert must not resolve
	case err != nil:
		result.Result, result.Why = status.KeysNotVerified, err.Error()
		if !errors.Is(err, custody.ErrDenied) { // the pods' access to recovery keys is usually revoked
			result.Next = now.Add(retryInterval)
		}
	}
	c.Board.SetKeys(result)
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
