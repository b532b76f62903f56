package kms

import (
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// ErrUnknown means that the snapshot does not show which key encrypted it.
var ErrUnknown = errors.New("the format of the snapshot's encrypted root key is not recognized")

// Opens verifies that Vault could unseal a snapshot with this key. It changes nothing. The error names the key version
// that the snapshot requires.
func (k *Key) Opens(ctx context.Context, info snapshot.Info) error {
	if info.SealType != "" && info.SealType != "gcpckms" {
		return fmt.Errorf("the snapshot is from a Vault with the seal %.40q, but this Vault uses Cloud KMS: "+
			"restore it into a stack with the same seal", info.SealType)
	}
	if len(info.RootKey.WrappedKey) == 0 {
		return ErrUnknown
	}
	plaintext, err := k.Decrypt(ctx, info.RootKey.WrappedKey)
	clear(plaintext)
	if err != nil {
		err = k.withRescue(ctx, err, info.RootKey.KeyVersion)
		return fmt.Errorf("the snapshot requires the key version %.300q: %w", info.RootKey.KeyVersion, err)
	}
	return nil
}
