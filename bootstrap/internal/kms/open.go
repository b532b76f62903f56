package kms

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// Open is [barrier.Entries.Open] with this key. The error names the key version that the entries require.
func (k *Key) Open(ctx context.Context, entries barrier.Entries) (barrier.Keyring, error) {
	sealType, rootKey := entries.Config().Type, entries.RootKey()
	if sealType != "" && sealType != "gcpckms" {
		return barrier.Keyring{}, fmt.Errorf("the data is from a Vault with the seal %.40q, but this Vault uses Cloud KMS: "+
			"restore it into a stack with the same seal", sealType)
	}
	if len(rootKey.WrappedKey) == 0 {
		return barrier.Keyring{}, barrier.ErrFormat
	}
	sealKey, err := k.Decrypt(ctx, rootKey.WrappedKey)
	if err != nil {
		err = k.withRescue(ctx, err, rootKey.KeyVersion)
		return barrier.Keyring{}, fmt.Errorf("the data requires the key version %.300q: %w", rootKey.KeyVersion, err)
	}
	defer clear(sealKey)
	return entries.Open(sealKey)
}
