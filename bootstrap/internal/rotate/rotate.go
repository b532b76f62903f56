// Package rotate replaces everything that a departing operator could have copied: Vault's encryption key, then its
// unseal keys or recovery keys, then the stack's tokens.
//
// The order matters. Vault stores the unseal key under the encryption key, and for two minutes it stores a new
// encryption key under the previous one (the upgrade key). The old keys and an old snapshot would therefore open all
// later data, unless the rekey follows the deletion of the upgrade key. So would a snapshot from between the two steps.
//
// A rotation keeps no state. The key store always has the valid keys among its enabled versions, and a repeat starts
// again with a new encryption key, which makes the snapshots since the interruption harmless.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Rotation rotates the keys of the Vault in this pod.
type Rotation struct {
	Vault *vault.Client
	Peers map[string]*vault.Client // by pod name
	Ring  *keys.Ring
	// Threshold is the number of new keys that are required, of Ring.Shares.
	Threshold int
	Log       *slog.Logger

	// Only Run needs the remaining fields.
	Lock        Lock
	User        keys.User
	Store       *custody.Client // the same as Ring's
	Provisioner *provision.Provisioner
	Taker       *snapshot.Taker // nil if no snapshots are taken
}

// Run is the subcommand rotate.
func (r *Rotation) Run(ctx context.Context) error {
	release, err := r.Lock.Acquire(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	defer release()
	stored, err := r.prepare(ctx)
	defer stored.Wipe()
	if err != nil {
		return fmt.Errorf("no key was changed: %w", err)
	}
	failpoint.Hit("rotate-prepared")
	generator := breakglass.Generator{Vault: r.Vault, Store: r.Store, Ring: r.Ring, Preempt: true, Log: r.Log}
	root, err := generator.Generate(ctx, stored)
	if errors.Is(err, ceremony.ErrShares) {
		err = fmt.Errorf("%w. Restart no pod until the key store has Vault's current keys", err)
	}
	if err != nil {
		return fmt.Errorf("no key was changed: %w", err)
	}
	defer clear(root.Token)
	err = r.rotate(ctx, root)
	if err != nil {
		return fmt.Errorf("the rotation is incomplete, so run it again: %w", err)
	}
	r.Log.Info("rotation complete; the old keys open only earlier snapshots and copies of volumes")
	return nil
}

// prepare checks the preconditions, takes a snapshot, and returns the stored keys.
func (r *Rotation) prepare(ctx context.Context) (stored seal.Keys, err error) {
	leader, err := r.Vault.Leader(ctx)
	if err != nil {
		return nil, err
	}
	if !leader.Self {
		return nil, fmt.Errorf("this pod's Vault is not active: run %q", Command(r.Provisioner.Namespace))
	}
	err = r.User.MayWrite(ctx)
	if err != nil {
		return nil, err
	}
	err = r.awaitPeers(ctx)
	if err != nil {
		return nil, err
	}
	r.Log.Info(keys.Reading)
	stored, err = r.Ring.AllShares(ctx)
	if err == nil {
		err = r.checkWriteAccess(ctx)
	}
	if err != nil {
		return stored, fmt.Errorf("a rotation must read and write the keys; if this pod's access to them was revoked, "+
			"grant it until the rotation is complete: %w", err)
	}
	// This completes the tokens of an interrupted rotation, and revokes its root token before the snapshot.
	_, err = r.Provisioner.Ensure(ctx)
	if err != nil {
		return stored, err
	}
	return stored, r.snapshot(ctx)
}

func (r *Rotation) checkWriteAccess(ctx context.Context) error {
	for i := range r.Ring.Shares {
		readOnly, err := r.Store.ReadOnly(ctx, r.Ring.Share(i))
		if err != nil {
			return err
		}
		if readOnly {
			return fmt.Errorf("this pod may not add versions to secret %s", r.Ring.Share(i))
		}
	}
	return r.Ring.AddShares(ctx, nil) // fails while a region of the key store is down
}

func (r *Rotation) rotate(ctx context.Context, root breakglass.Root) error {
	err := r.ReplaceKeys(ctx, root.Token, root.Keys)
	if err != nil {
		return err
	}
	err = r.Provisioner.Reissue(ctx, root.Version)
	if err != nil {
		return err
	}
	return r.snapshot(ctx)
}

func (r *Rotation) snapshot(ctx context.Context) error {
	if r.Taker == nil {
		return nil
	}
	taken, err := r.Taker.Take(ctx)
	if taken.Name == "" { // the sidecar reports a failure to delete old snapshots
		return fmt.Errorf("taking a snapshot: %w", err)
	}
	r.Log.Info("snapshot taken", "url", r.Taker.Store.URL(taken.Name))
	return nil
}

// Command returns the command line of a rotation. The namespace can be empty.
func Command(namespace string) string {
	if namespace != "" {
		namespace = " -n " + namespace
	}
	return "kubectl exec" + namespace + " service/vault-active -c bootstrap -- /usr/local/bin/bootstrap rotate"
}
