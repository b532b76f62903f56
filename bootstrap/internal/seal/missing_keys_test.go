package seal

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// counted counts key store calls: one for Readable, three for Get.
type counted struct {
	*source
	calls int
}

func (c *counted) Get(ctx context.Context, id string) ([]byte, error) {
	c.calls += 3
	return c.source.Get(ctx, id)
}

func (c *counted) Readable(ctx context.Context, id string) error {
	c.calls++
	_, err := c.source.Get(ctx, id)
	return err
}

// failingUnsealer returns an Opener whose key store fails with kind for every key.
func failingUnsealer(kind error) (*Opener, *counted) {
	c := &counted{source: &source{fails: map[int]error{}}}
	for i := range 5 {
		c.fails[i] = kind
	}
	return &Opener{Vault: newSealedVault(), Shares: lockedCount{make(chan struct{}, 1), c}, N: 5}, c
}

// lockedCount makes counted safe for concurrent use.
type lockedCount struct {
	lock chan struct{}
	*counted
}

func (l lockedCount) Get(ctx context.Context, id string) ([]byte, error) {
	l.lock <- struct{}{}
	defer func() { <-l.lock }()
	return l.counted.Get(ctx, id)
}

// For an hour, one pod makes fewer than 20 calls a minute and reports the same error. After a fix, the next poll
// unseals Vault.
func TestFewCallsWhileSharesAreMissing(t *testing.T) {
	for _, kind := range []error{custody.ErrNotFound, custody.ErrQuota} {
		o, c := failingUnsealer(kind)
		now := time.Now()
		_, first := o.Open(t.Context(), 3, vault.Seal{}, now)
		if !errors.Is(first, kind) {
			t.Fatalf("error %v, want %v", first, kind)
		}
		for minute := range 60 {
			c.calls = 0
			for range 60 {
				now = now.Add(time.Second)
				if _, err := o.Open(t.Context(), 3, vault.Seal{}, now); err != first {
					t.Fatalf("error %v, want the first one for as long as nothing changes", err)
				}
			}
			if c.calls >= 20 {
				t.Errorf("%v: %d calls in minute %d", kind, c.calls, minute)
			}
		}
		clear(c.fails)
		if opened, err := o.Open(t.Context(), 3, vault.Seal{}, now.Add(keyPollInterval)); !opened || err != nil {
			t.Errorf("%v: unsealed %t, error %v; want it open as soon as a share can be read", kind, opened, err)
		}
	}
}

// An administrator may enable an older version, which polling only the newest would miss.
func TestOlderVersionsAreAlsoRead(t *testing.T) {
	o, c := failingUnsealer(custody.ErrNotFound)
	now := time.Now()
	if _, err := o.Open(t.Context(), 3, vault.Seal{}, now); err == nil {
		t.Fatal("no error without shares")
	}
	o.Shares = older{c}
	for range olderEvery {
		now = now.Add(keyPollInterval)
		if opened, _ := o.Open(t.Context(), 3, vault.Seal{}, now); opened {
			return
		}
	}
	t.Errorf("still sealed after %d looks", olderEvery)
}

// older is a key store in which only older versions are readable.
type older struct{ *counted }

func (older) Get(_ context.Context, id string) ([]byte, error) { return []byte(id), nil }

// A failed prefetch does not delay the unseal that follows.
func TestNewKeysAreFetchedImmediately(t *testing.T) {
	o, c := failingUnsealer(custody.ErrNotFound)
	now := time.Now()
	if o.Fetch(t.Context(), 3, now) == nil {
		t.Fatal("no error without shares")
	}
	clear(c.fails)
	if opened, err := o.Open(t.Context(), 3, vault.Seal{}, now); !opened || err != nil {
		t.Errorf("unsealed %t, error %v; a Vault that was just initialized must not wait", opened, err)
	}
}

// If enough keys are certainly missing, the error is TooFewError, whatever the other keys' errors are.
func TestTooFewWhileKeyStoreFlaps(t *testing.T) {
	_, _, err := open(t, newSealedVault(), &source{fails: map[int]error{0: custody.ErrNotFound, 1: custody.ErrNotFound, 2: custody.ErrNotFound, 3: custody.ErrUnavailable, 4: custody.ErrUnavailable}}, vault.Seal{})
	few, ok := errors.AsType[*TooFewError](err)
	if !ok || len(few.Missing) != 3 {
		t.Errorf("error %v; want it to name the three shares that are gone", err)
	}
}
