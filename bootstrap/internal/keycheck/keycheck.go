// Package keycheck verifies, while Vault is unsealed, that the key store has its current unseal keys or recovery keys.
// The keys are compared in the sidecar, with a value that Vault's seal has encrypted. They are not sent to Vault.
package keycheck

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

var errInvalid = errors.New("the keys in the key store do not match Vault")

// verify returns errInvalid if the stored keys are known not to match. Any other error means that this is unknown.
func (c *Checker) verify(ctx context.Context) error {
	status, err := c.Vault.SealStatus(ctx)
	if err != nil {
		return err
	}
	c.Log.Info(keys.Reading)
	shares, unread := c.Ring.AllShares(ctx)
	stored := seal.Keys(shares)
	defer stored.Wipe()
	var found seal.Keys
	switch {
	case len(stored) < status.Threshold, c.KMS == nil && c.tooFewSecrets(ctx, status.Threshold):
	case c.KMS == nil:
		challenge, err := c.Vault.Challenge(ctx)
		if err != nil {
			return err
		}
		found = stored.Find(status.Threshold, challenge.Fits)
	default:
		want, err := c.recoveryKey(ctx)
		if err != nil {
			return err
		}
		defer clear(want)
		found = stored.Find(status.Threshold, func(key []byte) bool { return subtle.ConstantTimeCompare(key, want) == 1 })
	}
	switch {
	case found != nil:
		return nil
	case unread != nil:
		return unread
	}
	harm := "a pod that restarts stays sealed. Do not restart any pod"
	if c.KMS != nil {
		harm = "they can neither generate a root token nor be rotated"
	}
	return fmt.Errorf("%w, so %s. If Vault was rekeyed manually, add one of its new keys to each of the secrets %s to -%d. "+
		"Otherwise, enable or restore their versions", errInvalid, harm, c.Ring.Share(0), c.Ring.Shares-1)
}

// tooFewSecrets reports whether unsealing would stop before it searches the versions, as it does if all keys are in one
// secret.
func (c *Checker) tooFewSecrets(ctx context.Context, threshold int) bool {
	opener := &seal.Opener{Shares: c.Ring, N: c.Ring.Shares}
	defer opener.Wipe()
	var few *seal.TooFewError
	return errors.As(opener.Fetch(ctx, threshold, time.Now()), &few)
}

// recoveryKey returns the combined recovery key, which Vault stores encrypted with Cloud KMS.
func (c *Checker) recoveryKey(ctx context.Context) ([]byte, error) {
	provisioner, err := c.Ring.Get(ctx, c.Ring.Provisioner())
	if err != nil {
		return nil, err
	}
	defer clear(provisioner)
	client, err := c.Vault.As(provisioner)
	if err != nil {
		return nil, err
	}
	self, err := client.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("looking up the provisioner token: %w", err)
	}
	have, _ := self.TokenPolicies() // Vault denies the wrong role
	role := policies.PrefixOf(have, policies.Provisioner) + policies.Snapshot
	// The key store has a snapshot token only if snapshots are enabled.
	request := &api.TokenCreateRequest{NumUses: 1, DisplayName: "key-check"}
	created, err := client.Auth().Token().CreateWithRoleWithContext(ctx, request, role)
	if err != nil {
		return nil, fmt.Errorf("creating a token for one snapshot: %w", err)
	}
	token, _ := created.TokenID() // Vault denies an empty one
	info, err := snapshot.Peek(ctx, snapshot.Of(c.Vault), []byte(token))
	if err != nil {
		return nil, err
	}
	key, err := c.KMS.Decrypt(ctx, info.RecoveryKey.WrappedKey)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	plaintext := info.RecoveryKey.Decrypt(key)
	if plaintext == nil {
		return nil, errors.New("the format of Vault's encrypted recovery key is not recognized")
	}
	return plaintext, nil
}
