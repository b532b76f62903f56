// Package seal unseals a Vault with keys from the key store. The keys are in memory only from shortly before they are
// needed until Vault has accepted them, and are then overwritten.
package seal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// HoldFor is how long prefetched keys are kept for a Vault that does not start. They are then fetched again when it
// responds.
const HoldFor = 30 * time.Second

// Source provides the unseal keys. *keys.Ring implements it.
type Source interface {
	Share(i int) string
	Get(ctx context.Context, id string) ([]byte, error)
	// Readable checks with one call whether a secret's newest version is readable.
	Readable(ctx context.Context, id string) error
	AllShares(ctx context.Context) (shares [][]byte, unread error)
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

// Opener unseals one Vault.
type Opener struct {
	Vault  UnsealClient
	Shares Source
	N      int // number of unseal keys in the key store
	// Allow, if set, can prevent the submission of keys that were fetched.
	Allow func(context.Context) error
	// Challenge, if set, returns the active pod's challenge if Vault is joining its Raft cluster, and otherwise nil.
	Challenge func(ctx context.Context) (*blob.Blob, error)
	// UsedOthers, if set, is called if Vault needs other keys than the newest.
	UsedOthers func()

	mu      sync.Mutex
	held    map[int][]byte // share number to share
	fetched time.Time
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
	for next := 0; next < o.N && len(o.held) < t && !exhausted(failed); {
		end := min(next+t-len(o.held), o.N)
		o.fetch(ctx, next, end, failed)
		next = end
	}
	if len(o.held) >= t {
		return failed, nil
	}
	o.wipe()
	return failed, shortOf(o.Shares, o.N, t, failed)
}

// exhausted reports whether the key store's quota is used up, so that requesting other keys is pointless.
func exhausted(failed map[int]error) bool {
	return errors.Is(errors.Join(slices.Collect(maps.Values(failed))...), custody.ErrQuota)
}

// fetch fetches the keys from index start up to end.
func (o *Opener) fetch(ctx context.Context, start, end int, failed map[int]error) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for i := start; i < end; i++ {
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
// accepted the keys but must first replicate from the active pod.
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
	var newest Keys
	for _, i := range slices.Sorted(maps.Keys(o.held)) {
		newest = append(newest, o.held[i])
	}
	try := func(set Keys) (bool, error) { return Submit(ctx, o.Vault, set, at.Progress != 0) }
	if o.Challenge != nil {
		challenge, err := o.Challenge(ctx)
		if err != nil {
			return false, err
		}
		if challenge != nil {
			return o.join(ctx, newest, *challenge, try)
		}
	}
	opened, err = try(newest)
	if errors.Is(err, ErrWrong) {
		return o.search(ctx, t, err)
	}
	return opened, err
}

// search submits each set among all stored versions. It returns rejected if Vault accepts none.
func (o *Opener) search(ctx context.Context, t int, rejected error) (opened bool, err error) {
	all, unread := o.Shares.AllShares(ctx)
	defer Keys(all).Wipe()
	for set := range Keys(all).Sets(t) {
		opened, err = Submit(ctx, o.Vault, set, true)
		if opened && o.UsedOthers != nil {
			o.UsedOthers()
		}
		if !errors.Is(err, ErrWrong) {
			return opened, err
		}
	}
	if unread != nil {
		return false, fmt.Errorf("%w, and their other versions cannot be read: %w", rejected, unread)
	}
	return false, rejected
}

// join submits only keys that decrypt the challenge, because a joining Vault hangs on others until it is restarted.
func (o *Opener) join(ctx context.Context, newest Keys, challenge blob.Blob, try func(Keys) (bool, error)) (bool, error) {
	set := newest.Find(len(newest), challenge.Fits)
	if set != nil {
		return try(set)
	}
	all, unread := o.Shares.AllShares(ctx)
	defer Keys(all).Wipe()
	set = Keys(all).Find(len(newest), challenge.Fits)
	if set == nil {
		// This is not ErrWrong, because the active pod has temporary keys during a restore.
		return false, cmp.Or(unread, errors.New("no unseal keys in the key store match the active pod, which this Vault must join"))
	}
	if o.UsedOthers != nil {
		o.UsedOthers()
	}
	return try(set)
}
