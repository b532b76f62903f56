package ceremony

import (
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Custody reads unseal keys from the key store that the bootstrap sidecar writes to.
type Custody struct {
	Store interface {
		Read(ctx context.Context, id string) (custody.Secret, error)
	}
	// Secrets lists the secrets that each contain one unseal key.
	Secrets []string
}

// Shares implements [Shares]. It returns the first n keys that can be read. The error names each unreadable secret.
func (c Custody) Shares(ctx context.Context, n int) ([][]byte, error) {
	var shares [][]byte
	var failed []error
	for _, id := range c.Secrets {
		if len(shares) == n {
			break
		}
		one, err := c.read(ctx, id)
		if err != nil {
			failed = append(failed, fmt.Errorf("secret %s: %w", id, err))
			continue
		}
		shares = append(shares, one)
	}
	if len(shares) < n {
		return shares, fmt.Errorf("the key store returned %d of the %d required unseal keys from %d secrets: %w",
			len(shares), n, len(c.Secrets), errors.Join(failed...))
	}
	return shares, nil
}

func (c Custody) read(ctx context.Context, id string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s, err := c.Store.Read(ctx, id)
	return s.Payload, err
}
