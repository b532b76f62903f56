package rotate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
)

const (
	// peerTimeout is how long a standby may take to catch up.
	peerTimeout = 15 * time.Second
	// upgradeTimeout exceeds the two minutes for which Vault keeps an upgrade key.
	upgradeTimeout = 10 * time.Minute
	// electionTime is how long Raft takes to elect a leader, and to apply the last entries of the previous one.
	electionTime = 3 * time.Second
	// The pause between two checks for the upgrade key doubles, because each starts a snapshot.
	firstPause, longestPause = 100 * time.Millisecond, 15 * time.Second
)

// errCommit means that Vault may have made some or all of the rekey's writes.
var errCommit = errors.New("Vault did not confirm the new keys")

// ReplaceKeys rotates the encryption key, and then replaces the current keys. It requires a root token.
func (r *Rotation) ReplaceKeys(ctx context.Context, token []byte, current seal.Keys) error {
	status, err := r.Vault.SealStatus(ctx)
	if err != nil {
		return err
	}
	client, err := r.Vault.As(token)
	if err != nil {
		return err
	}
	rekey, err := ceremony.NewRekey(client, token, status.RecoveryKeys)
	if err != nil {
		return err
	}
	// The rekey begins first, so that it fails after any failover. The other pod may have taken a snapshot.
	canceled, err := rekey.Begin(ctx, r.Ring.Shares, r.Threshold)
	if canceled {
		r.Log.Warn("canceled a rekey that was in progress")
	}
	if err != nil {
		return err
	}
	defer func() { _ = rekey.Cancel(ctx) }() // otherwise the next rotation does
	failpoint.Hit("rotate-begun")

	err = client.Sys().RotateWithContext(ctx)
	if err != nil {
		return fmt.Errorf("rotating the encryption key: %w", err)
	}
	failpoint.Hit("rotate-encryption-key")
	r.Log.Info("encryption key rotated; waiting two minutes until the previous one no longer decrypts it")
	err = r.awaitUpgrade(ctx, token)
	if err != nil {
		return err
	}
	failpoint.Hit("rotate-waited")

	// A device may have been enabled during the wait.
	devices, err := client.Sys().ListAuditWithContext(ctx)
	if err != nil {
		return fmt.Errorf("listing the audit devices: %w", err)
	}
	for path, device := range devices {
		err := breakglass.RefuseRawDevice(path, device.Options)
		if err != nil {
			return err
		}
	}
	var next seal.Keys
	next, err = rekey.Generate(ctx, current)
	if err != nil {
		return err
	}
	defer next.Wipe()
	r.Log.Info(keys.Reading)
	err = r.Ring.AddShares(ctx, next)
	if err != nil {
		return err
	}
	failpoint.Hit("rotate-stored")
	err = rekey.Commit(ctx, next)
	if err != nil {
		return fmt.Errorf("%w: %w", errCommit, err)
	}
	failpoint.Hit("rotate-committed")
	r.Log.Info("new keys stored and in effect", "shares", len(next), "threshold", r.Threshold)
	return nil
}

// awaitUpgrade waits for the deletion of the upgrade key, which the standbys must be running to read.
func (r *Rotation) awaitUpgrade(ctx context.Context, token []byte) error {
	err := r.awaitPeers(ctx)
	if err != nil {
		return err
	}
	err = r.awaitUpgradeKey(ctx, token)
	if err != nil {
		return fmt.Errorf("waiting for Vault to delete the upgrade key: %w", err)
	}
	return r.awaitPeers(ctx)
}

// awaitPeers waits until every standby is unsealed and has applied the writes so far. A standby gets a new encryption
// key only from the upgrade key, or when it is unsealed.
func (r *Rotation) awaitPeers(ctx context.Context) error {
	own, err := r.Vault.Leader(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for pod, peer := range r.Peers {
		err := vault.Await(ctx, firstPause, func(ctx context.Context) (bool, error) {
			standby, err := peer.Leader(ctx)
			return err == nil && standby.Applied >= own.Applied, err
		})
		if err != nil {
			return fmt.Errorf("all pods must be ready, but %s is sealed, unreachable or behind: %w", pod, err)
		}
	}
	return nil
}

// awaitUpgradeKey waits until Vault's storage has no upgrade key. Only a snapshot shows that.
func (r *Rotation) awaitUpgradeKey(ctx context.Context, token []byte) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		delay.Sleep(ctx, pause)
		active, err := r.Vault.Active(ctx)
		if err != nil {
			return err
		}
		if !active {
			return errors.New("this pod's Vault is no longer active")
		}
		info, err := snapshot.Peek(ctx, snapshot.Of(r.Vault), token)
		if err != nil || !info.UpgradeKey {
			return err
		}
	}
}
