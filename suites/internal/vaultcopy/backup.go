package vaultcopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// Backup describes the snapshot file that a rehearsal restored instead of taking a snapshot.
type Backup struct {
	File string
	// Taken is the time that Vault recorded in the archive; zero if the archive is corrupt.
	Taken time.Time
	// AgeSeconds is its age at the start of the rehearsal.
	AgeSeconds float64
	// MaxAgeSeconds is the age above which a drill fails; zero for any age.
	MaxAgeSeconds float64
	// KeysRejected means that the snapshot is intact, but the keys do not unseal it.
	KeysRejected bool
}

func (b *Backup) outdated() bool {
	return b != nil && b.MaxAgeSeconds > 0 && b.AgeSeconds > b.MaxAgeSeconds
}

// errNoAccess means that a backup was restored, but its contents could not be read.
var errNoAccess = errors.New("the snapshot was restored and unsealed, but its contents were not verified")

// allowRootGeneration is the setting with which Vault 2.0 and later generate a root token from the unseal keys
// alone. Earlier versions always do, and ignore it.
var allowRootGeneration = vaulthcl.Block{Lists: map[string][]string{"enable_unauthenticated_access": {"generate-root"}}}

// logIn returns a token for a restored backup, which contains none that the rehearsal created. It generates a root
// token in the copy if it has the keys, and otherwise uses the user's token.
func (c *raftCopy) logIn(ctx context.Context, o *original) (token string, err error) {
	err = c.withClient(c.names[0], string(o.token), func(client *api.Client) error {
		failure := errors.New("no token or keys were provided")
		if len(o.unseal) > 0 {
			root, err := ceremony.Root(ctx, client, o.keys, o.token)
			failure = err
			if err == nil {
				token = string(root)
				return nil
			}
		}
		if len(o.token) > 0 {
			_, err := client.Auth().Token().LookupSelfWithContext(ctx)
			if err == nil {
				token = client.Token()
				return nil
			}
			if len(o.unseal) == 0 {
				failure = err
			}
		}
		return fmt.Errorf("%w (%s): provide the unseal or recovery keys, or an admin token that is older than the snapshot and still valid", errNoAccess, errortext.Why(failure))
	})
	return token, err
}

// keys implements ceremony.Shares. It returns copies, which the caller overwrites.
func (o *original) keys(_ context.Context, n int) ([][]byte, error) {
	if n > len(o.unseal) {
		return nil, fmt.Errorf("only %d keys are available", len(o.unseal))
	}
	keys := make([][]byte, n)
	for i := range keys {
		keys[i] = bytes.Clone(o.unseal[i])
	}
	return keys, nil
}

// survey takes the inventory of a restored backup. The running Vault cannot be the reference, because it has changed
// since the backup.
func (c *raftCopy) survey(ctx context.Context, token string) (has *inventory, err error) {
	err = c.withClient(c.names[0], token, func(client *api.Client) error {
		self, err := client.Auth().Token().LookupSelfWithContext(ctx)
		if err != nil {
			return fmt.Errorf("%w: %s", errNoAccess, errortext.Why(err))
		}
		before, err := takeWithRetry(ctx, client, nil)
		if err != nil {
			return err
		}
		after, err := takeWithRetry(ctx, client, before)
		if err != nil {
			return err
		}
		has = stableEntries(before, after)
		accessor, _ := self.TokenAccessor()
		delete(has.has[partTokens], accessor) // it may exist only in this copy
		return nil
	})
	return has, err
}
