package breakglass

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/ceremony"
	"github.com/vaultproof/vaultproof/pkg/custody"
)

// givenKeys are the keys that the operator passed.
type givenKeys [][]byte

func (g givenKeys) wipe() {
	for _, key := range g {
		clear(key)
	}
}

// shares implements ceremony.Shares.
func (b *breakGlass) shares(ctx context.Context, n int) (keys [][]byte, err error) {
	if b.given != nil {
		for _, key := range b.given[:min(n, len(b.given))] {
			keys = append(keys, bytes.Clone(key)) // the ceremony overwrites them
		}
		return keys, nil
	}
	stored := ceremony.Custody{Store: b.ring.Store}
	for i := range b.ring.Shares {
		stored.Secrets = append(stored.Secrets, b.ring.Share(i))
	}
	keys, err = stored.Shares(ctx, n)
	if errors.Is(err, custody.ErrDenied) {
		err = fmt.Errorf("%w; if this pod's access to the keys was revoked, pass them in --keys-file", err)
	}
	return keys, err
}
