package seal

import (
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// attempts is how often Submit tries a submission that another client disturbs. That client would have to hit a window
// of a few milliseconds this many times in a row.
const attempts = 5

// UnsealClient is the part of Vault's client that unsealing needs.
type UnsealClient interface {
	ResetUnseal(ctx context.Context) (vault.Seal, error)
	Submit(ctx context.Context, share []byte) (vault.Seal, error)
}

// ErrWrong means that Vault received a full, undisturbed set of keys and stayed sealed.
var ErrWrong = errors.New("the unseal keys in the key store do not match this Vault")

// ErrDisturbed means that another client is submitting unseal keys concurrently.
var ErrDisturbed = errors.New("another client is submitting unseal keys to this Vault, which disrupted the unseal; retrying")

// Submit submits one set of keys, and repeats a submission that another client disturbs. reset first discards the keys
// that Vault already has. Submit returns false and no error if Vault must first replicate from the active pod.
func Submit(ctx context.Context, client UnsealClient, set Keys, reset bool) (opened bool, err error) {
	for range attempts {
		opened, err = submit(ctx, client, set, reset)
		if !errors.Is(err, ErrDisturbed) {
			break
		}
		reset = true // Vault's progress is unknown
	}
	return opened, err
}

// submit makes one unseal attempt. Vault counts keys from all clients, so an unexpected progress count or nonce means
// that another client interfered.
func submit(ctx context.Context, client UnsealClient, set Keys, reset bool) (opened bool, err error) {
	if reset {
		if _, err := client.ResetUnseal(ctx); err != nil {
			return false, err
		}
	}
	var nonce string
	for i, share := range set {
		last := i == len(set)-1
		s, err := client.Submit(ctx, share)
		switch {
		case err != nil && (last && vault.Invalid(err) || vault.NoShare(err)):
			return false, fmt.Errorf("%w (%w)", ErrWrong, err)
		case err != nil && vault.Invalid(err):
			return false, ErrDisturbed // our keys cannot have completed an attempt yet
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
