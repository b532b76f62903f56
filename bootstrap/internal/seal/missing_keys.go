package seal

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	// keyPollInterval is the interval for polling one unseal key while too few are readable or the quota is exhausted.
	// Three sealed pods then make fewer than 60 calls a minute, and still unseal within seconds of a fix.
	keyPollInterval = 4 * time.Second
	// olderEvery makes every nth poll check all versions of a key, because an administrator may enable an older one.
	// It is prime so that each key gets a turn.
	olderEvery = 11
)

// shortage records that the last attempt fetched too few unseal keys.
type shortage struct {
	err   error    // the error of that attempt
	ids   []string // the secrets that it could not read
	polls int
	next  time.Time // time of the next poll
}

// note records a shortage. Other failures are retried immediately.
func (o *Opener) note(err error, failed map[int]error, now time.Time) {
	o.short = nil
	_, tooFew := errors.AsType[*TooFewError](err)
	if !tooFew && !errors.Is(err, custody.ErrQuota) {
		return
	}
	s := &shortage{err: err, next: now.Add(keyPollInterval)}
	for _, i := range slices.Sorted(maps.Keys(failed)) {
		s.ids = append(s.ids, o.Shares.Share(i))
	}
	o.short = s
}

// lastShortage returns the recorded error while a full retry would only waste calls. It polls one key every few
// seconds, and returns nil once that key is readable.
func (o *Opener) lastShortage(ctx context.Context, now time.Time) error {
	s := o.short
	if s == nil {
		return nil
	}
	if now.Before(s.next) {
		return s.err
	}
	s.next = now.Add(keyPollInterval)
	id := s.ids[s.polls%len(s.ids)]
	s.polls++
	err := o.readable(ctx, id, s.polls%olderEvery == 0)
	busy := errors.Is(err, custody.ErrQuota)
	if err != nil && (busy || !errors.Is(s.err, custody.ErrQuota)) {
		return s.err
	}
	o.short = nil
	return nil
}

// readable checks the newest version of a key, or all versions.
func (o *Opener) readable(ctx context.Context, id string, all bool) error {
	if !all {
		return o.Shares.Readable(ctx, id)
	}
	share, err := o.Shares.Get(ctx, id)
	clear(share)
	return err
}
