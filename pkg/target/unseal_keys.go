package target

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
)

// SealShares returns n distinct unseal keys, from the keys file or otherwise from the key store. It returns
// [ErrNoPrivilege] if neither has any. The caller should overwrite them after use.
func (t *Target) SealShares(ctx context.Context, n int) ([][]byte, error) {
	shares, err := t.shares(ctx)
	if err != nil {
		return nil, err
	}
	return shares(ctx, n)
}

// shares returns the source of the unseal keys.
func (t *Target) shares(ctx context.Context) (ceremony.Shares, error) {
	if len(t.fileKeys) > 0 {
		return t.copyFileKeys, nil
	}
	names, err := t.CustodySecrets(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: the operation requires the unseal keys, from the key store or from --keys-file: %w",
			ErrNoPrivilege, err)
	}
	found := ceremony.Custody{Store: t.Custody}
	for _, name := range names {
		if strings.HasPrefix(name, t.CustodyPrefix+"-"+ShareSecret) {
			found.Secrets = append(found.Secrets, name)
		}
	}
	return found.Shares, nil
}

// copyFileKeys implements ceremony.Shares. It returns copies, because the caller overwrites them.
func (t *Target) copyFileKeys(_ context.Context, n int) ([][]byte, error) {
	if len(t.fileKeys) < n {
		return nil, fmt.Errorf("the keys file has %d unseal keys, and Vault requires %d: add the others, one on each line", len(t.fileKeys), n)
	}
	shares := make([][]byte, n)
	for i := range shares {
		shares[i] = bytes.Clone(t.fileKeys[i])
	}
	return shares, nil
}

// FileKeys returns the number of distinct keys in Options.KeysFile or sharesFile, or 0 without such a file.
func (t *Target) FileKeys() int { return len(t.fileKeys) }

// KeysFile returns the absolute path of Options.KeysFile, or "" if that is not set.
func (t *Target) KeysFile() string {
	if t.options.KeysFile == "" {
		return ""
	}
	return t.explicit.SharesFile
}
