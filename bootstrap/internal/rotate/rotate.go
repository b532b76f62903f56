// Package rotate replaces everything that a departing operator could have copied: Vault's encryption key, then its
// unseal keys or recovery keys, then the stack's tokens.
//
// The order matters. Vault stores the unseal key under the encryption key, and for two minutes it stores a new
// encryption key under the previous one (the upgrade key). The old keys and an old snapshot would therefore open all
// later data, unless the rekey follows the deletion of the upgrade key. So would a snapshot from between the two steps.
//
// Vault's rekey is several writes, and can end after any of them. The rotation first saves the entry that the sidecar
// needs to repair that (package keycheck).
//
// A rotation keeps no other state. The key store always has the valid keys among its enabled versions, and a repeat starts
// again with a new encryption key, which makes the snapshots since the interruption harmless.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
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
	Control     control.Dir
	KMS         *kms.Key // nil for a Shamir seal
	// Verify returns an error unless the stored keys match this pod's storage.
	Verify func(context.Context) error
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
	r.Log.Info(keys.Reading)
	stored, err = r.Ring.AllShares(ctx)
	if err == nil {
		err = r.checkWriteAccess(ctx)
	}
	if err != nil {
		return stored, fmt.Errorf("a rotation must read and write the keys; if this pod's access to them was revoked, "+
			"grant it until the rotation is complete: %w", err)
	}
	err = r.Verify(ctx)
	if err != nil {
		return stored, err
	}
	err = breakglass.RefuseRawDevices(ctx, r.Control, r.KMS, stored)
	if err != nil {
		return stored, err
	}
	err = r.awaitPeers(ctx)
	if err != nil {
		return stored, err
	}
	err = r.prepareRepair(ctx)
	if err != nil {
		return stored, err
	}
	// This completes the tokens of an interrupted rotation, and revokes its root token before the snapshot.
	_, err = r.Provisioner.Ensure(ctx)
	if err != nil {
		return stored, err
	}
	return stored, r.snapshot(ctx)
}

// prepareRepair makes sure that the rekey can be repaired, after whichever write it ends.
func (r *Rotation) prepareRepair(ctx context.Context) error {
	entries, err := r.Control.KeyEntries(ctx)
	if err != nil {
		return err
	}
	// Vault stores the threshold after the keys. It would combine too few of the new keys if it missed that write.
	threshold := entries.Config().Threshold
	if r.Threshold > threshold {
		r.Log.Warn("the new keys keep Vault's threshold, because a rotation cannot raise it safely", "threshold", threshold)
		r.Threshold = threshold
	}
	if r.KMS != nil {
		return nil
	}
	return r.Ring.SaveRootKey(ctx, entries[barrier.RootKeyPath])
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
	if errors.Is(err, errCommit) {
		return fmt.Errorf("%w. %s", err, r.diagnose(ctx))
	}
	if err != nil {
		return err
	}
	err = r.Provisioner.Reissue(ctx, root.Version)
	if err != nil {
		return err
	}
	return r.snapshot(ctx)
}

// diagnose describes the storage after a commit that failed. Its last write may still be committed by the next leader.
func (r *Rotation) diagnose(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	delay.Sleep(ctx, electionTime)
	err := r.Verify(ctx)
	if err != nil {
		return "Checking the stored keys: " + err.Error()
	}
	return "The stored keys still unseal this pod"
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
	return "kubectl --context CONTEXT exec" + namespace + " service/vault-active -c bootstrap -- /usr/local/bin/bootstrap rotate"
}
