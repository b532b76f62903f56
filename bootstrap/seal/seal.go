// Package seal unseals a Vault with keys from the key store. The keys are in memory only from shortly before they are
// needed until Vault has accepted them, and are then overwritten.
// Not intended for use outside vaultproof.
package seal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
	"github.com/vaultproof/vaultproof/pkg/ceremony"
	"github.com/vaultproof/vaultproof/pkg/custody"
)

// HoldFor is how long prefetched keys are kept for a Vault that does not start. They are then fetched again when it
// responds.
const HoldFor = 30 * time.Second

// attempts is how often Open tries a submission that another client disturbs. That client would have to hit a window
// of a few milliseconds this many times in a row.
const attempts = 5

// UnsealClient is the part of Vault's client that unsealing needs.
type UnsealClient interface {
	ResetUnseal(ctx context.Context) (vault.Seal, error)
	Submit(ctx context.Context, share []byte) (vault.Seal, error)
}

// Source provides the unseal keys. *keys.Ring implements it.
type Source interface {
	Share(i int) string
	Get(ctx context.Context, id string) ([]byte, error)
}

// TooFewError means that the key store has too few readable unseal keys.
type TooFewError struct {
	Missing []string // secret names, in order of the shares
	Causes  error    // the key store's error
}

// Error names the secrets that are missing.
func (e *TooFewError) Error() string {
	return fmt.Sprintf("too few unseal keys in the key store, no readable version of %s: %v", strings.Join(e.Missing, ", "), e.Causes)
}

// Unwrap returns the key store's error.
func (e *TooFewError) Unwrap() error { return e.Causes }

// ErrWrong means that Vault received a full, undisturbed set of keys and stayed sealed.
var ErrWrong = errors.New("the unseal keys in the key store do not match this Vault")

// ErrDisturbed means that another client is submitting unseal keys concurrently.
var ErrDisturbed = errors.New("another client is submitting unseal keys to this Vault, which disrupted the unseal; retrying")

// Opener unseals one Vault.
type Opener struct {
	Vault  UnsealClient
	Shares Source
	N      int // number of unseal keys in the key store
	// Older, if set, returns a key's older enabled versions, newest first. Open tries them if Vault rejects the newest.
	Older func(ctx context.Context, id string) ([][]byte, error)
	// UsedOlder, if set, is called after Vault has accepted older versions.
	UsedOlder func()
	// Allow, if set, can prevent the submission of keys that were fetched.
	Allow func(context.Context) error

	mu      sync.Mutex
	held    map[int][]byte // share number to share
	fetched time.Time
	set     []int     // sorted indexes of the keys to try; advances after a wrong set
	short   *shortage // nil unless the last attempt fetched too few keys
}

// Warm reports whether shares are in memory, and drops them if they are too old.
func (o *Opener) Warm(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.held) > 0 && now.Sub(o.fetched) > HoldFor {
		o.wipe()
	}
	return len(o.held) > 0
}

// Wipe overwrites the keys in memory and clears any recorded shortage.
func (o *Opener) Wipe() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wipe()
	o.short = nil
}

func (o *Opener) wipe() {
	for _, s := range o.held {
		clear(s)
	}
	o.held = nil
}

// Fetch fetches t keys concurrently, substituting others for unreadable ones. It returns a TooFewError if fewer than t
// remain, or the key store's error if that cannot be determined.
func (o *Opener) Fetch(ctx context.Context, t int, now time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, err := o.get(ctx, t, now)
	return err
}

// get is like Fetch, and also returns the error for each key that failed.
func (o *Opener) get(ctx context.Context, t int, now time.Time) (failed map[int]error, err error) {
	if len(o.held) >= t {
		return nil, nil
	}
	o.wipe()
	if t > o.N {
		return nil, fmt.Errorf("Vault requires %d unseal keys, but only %d are configured: set --shares to Vault's number of unseal keys", t, o.N)
	}
	o.held, o.fetched = map[int][]byte{}, now
	failed = map[int]error{}
	for wanted := o.wanted(t); len(wanted) > 0 && len(o.held) < t && !exhausted(failed); {
		batch := min(t-len(o.held), len(wanted))
		o.fetch(ctx, wanted[:batch], failed)
		wanted = wanted[batch:]
	}
	if len(o.held) >= t {
		return failed, nil
	}
	o.wipe()
	return failed, shortOf(o.Shares, o.N, t, failed)
}

// exhausted reports whether the key store's quota is used up, so that requesting other keys is pointless.
func exhausted(failed map[int]error) bool {
	for _, err := range failed {
		if errors.Is(err, custody.ErrQuota) {
			return true
		}
	}
	return false
}

// wanted returns the indexes of all keys: the current set, then the substitutes.
func (o *Opener) wanted(t int) []int {
	if len(o.set) != t {
		o.set = upTo(t)
	}
	return append(slices.Clone(o.set), slices.DeleteFunc(upTo(o.N), func(i int) bool { return slices.Contains(o.set, i) })...)
}

// fetch fetches the keys with the given indexes.
func (o *Opener) fetch(ctx context.Context, numbers []int, failed map[int]error) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, i := range numbers {
		wg.Go(func() {
			s, err := o.Shares.Get(ctx, o.Shares.Share(i))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[i] = err
				return
			}
			o.held[i] = s
		})
	}
	wg.Wait()
}

// shortOf returns a TooFewError if keys are missing or corrupt. If the key store was unavailable or denied access,
// those keys' state is unknown and it returns that error instead, unless too many other keys are missing anyway.
func shortOf(src Source, n, t int, failed map[int]error) error {
	e := &TooFewError{}
	var unknown error
	for i := range n {
		err, ok := failed[i]
		switch {
		case !ok:
			continue
		case errors.Is(err, custody.ErrUnavailable) || errors.Is(err, custody.ErrDenied) || errors.Is(err, context.Canceled):
			unknown = cmp.Or(unknown, err)
			continue
		}
		e.Missing = append(e.Missing, src.Share(i))
		e.Causes = cmp.Or(e.Causes, err)
	}
	if unknown != nil && n-len(e.Missing) >= t {
		return fmt.Errorf("fetching unseal keys: %w", unknown)
	}
	return e
}

// Open submits t keys and overwrites them. at is Vault's last seal status. Open returns false and no error if Vault
// accepted the keys but must first replicate from the active pod, and a SilentError if Vault does not respond.
//
// After a shortage of keys or quota, Open polls a single key every few seconds and returns the last error meanwhile.
func (o *Opener) Open(ctx context.Context, t int, at vault.Seal, now time.Time) (opened bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.lastShortage(ctx, now); err != nil {
		return false, err
	}
	failed, err := o.get(ctx, t, now)
	if o.note(err, failed, now); err != nil {
		return false, err
	}
	defer o.wipe()
	if o.Allow != nil {
		if err := o.Allow(ctx); err != nil {
			return false, err
		}
	}
	numbers := o.numbers()[:t]
	order := make([][]byte, t)
	for at, i := range numbers {
		order[at] = o.held[i]
	}
	opened, err = o.submitUndisturbed(ctx, order, at.Progress != 0)
	// A malformed key is no sign of a rekey, and older keys would hang a Vault that is joining its cluster.
	if errors.Is(err, ErrWrong) && !vault.NoShare(err) && o.Older != nil {
		opened, err = o.submitOlder(ctx, numbers, err)
	}
	var silent *SilentError
	switch {
	case errors.Is(err, ErrWrong):
		ceremony.NextSet(o.set, o.N)
	case errors.As(err, &silent):
		err = o.diagnose(ctx, t, silent.Err)
	}
	return opened, err
}

// submitUndisturbed repeats a submission that another client disturbs.
func (o *Opener) submitUndisturbed(ctx context.Context, shares [][]byte, reset bool) (opened bool, err error) {
	for range attempts {
		opened, err = o.submit(ctx, shares, reset)
		if !errors.Is(err, ErrDisturbed) {
			break
		}
		reset = true // Vault's progress is unknown
	}
	return opened, err
}

// submit makes one unseal attempt. Vault counts keys from all clients, so an unexpected progress count or nonce means
// that another client interfered.
func (o *Opener) submit(ctx context.Context, shares [][]byte, reset bool) (opened bool, err error) {
	if reset {
		if _, err := o.Vault.ResetUnseal(ctx); err != nil {
			return false, err
		}
	}
	var nonce string
	for i, share := range shares {
		last := i == len(shares)-1
		s, err := o.Vault.Submit(ctx, share)
		switch {
		case err != nil && (last && vault.Invalid(err) || vault.NoShare(err)):
			return false, fmt.Errorf("%w (%w)", ErrWrong, err)
		case err != nil && vault.Invalid(err):
			return false, ErrDisturbed // our keys cannot have completed an attempt yet
		case last && unanswered(ctx, err):
			return false, &SilentError{Err: err}
		case err != nil:
			return false, err
		case !s.Sealed:
			return true, nil
		case last && s.Progress == 0:
			return false, nil // all taken; joining raft
		case s.Progress != i+1 || (nonce != "" && s.Nonce != nonce):
			return false, ErrDisturbed
		}
		nonce = s.Nonce
	}
	return false, ErrDisturbed
}
