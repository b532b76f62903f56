package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// original is the running Vault, which the rehearsal does not change.
type original struct {
	dataSize int64 // in bytes; it determines the size limit of the copies' volumes

	seal              *sealAccess // nil for a Shamir seal
	clusterID         string      // empty if the Vault only stands in for the one that took the backup
	token             []byte      // the user's, for a restored backup; may be nil
	pod               corev1.Pod  // the active one
	withRoot          func(context.Context, func(context.Context, *api.Client) error) error
	version           string
	shares, threshold int
	unseal            [][]byte // a quorum of the unseal keys, or of the recovery keys if they are available
}

// examine verifies that this Vault supports a rehearsal, before anything is created.
func examine(ctx context.Context, t *target.Target, active corev1.Pod, opts Options) (*original, error) {
	seal, err := t.SealStatus(ctx, active.Name)
	if err != nil {
		return nil, err
	}
	traits, err := t.Traits(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkSupported(traits.Product, seal); err != nil {
		return nil, err
	}
	o := &original{pod: active, clusterID: seal.ClusterID, withRoot: t.WithRoot, version: seal.Version, shares: seal.N, threshold: seal.T}
	if autoUnseals(seal) {
		o.unseal, _ = opts.keys(ctx, t, seal.T) // optional: without them, the copies get no root token
		kind := seal.Type
		if kind == shamir { // older versions report the type of the recovery seal
			kind = traits.Seal
		}
		if err := supportedSeal(kind); err != nil {
			return nil, err
		}
		if !opts.AllowSealAccess {
			return nil, fmt.Errorf("this Vault is auto-unsealed by %s: pass --allow-seal-access to give its "+
				"copies the seal's credentials, which may allow more than unsealing, and network access to only "+
				"the key service", kind)
		}
		if o.seal, err = readSealAccess(ctx, t, &active, kind, opts); err != nil {
			return nil, err
		}
		return o, nil
	}
	if opts.SealSecret != "" || len(opts.SealAddresses) > 0 {
		return nil, errors.New("this Vault has a Shamir seal: omit --seal-secret and --seal-address")
	}
	if o.unseal, err = opts.keys(ctx, t, seal.T); err != nil {
		return nil, fmt.Errorf("unsealing a copy requires %d of this Vault's unseal keys: %w", seal.T, err)
	}
	return o, nil
}

// keys returns the unseal or recovery keys. It returns all that the user has supplied, because they may be from several
// rekeys.
func (o Options) keys(ctx context.Context, t *target.Target, threshold int) ([][]byte, error) {
	switch {
	case len(o.Keys) > 0:
		return o.Keys, nil
	case o.Archive != nil && t.FileKeys() > 0: // the backup may have a lower threshold
		return t.SealShares(ctx, t.FileKeys())
	}
	return t.SealShares(ctx, max(threshold, t.FileKeys()))
}

const shamir = "shamir"

func autoUnseals(seal *api.SealStatusResponse) bool { return seal.RecoverySeal || seal.Type != shamir }

// checkSupported rejects a Vault that cannot be copied.
func checkSupported(product string, seal *api.SealStatusResponse) error {
	switch {
	case product == target.ProductOpenBao:
		return errors.New("a rehearsal or drill does not support OpenBao")
	case target.IsEnterprise(seal.Version):
		return errors.New("cannot rehearse Vault Enterprise: it requires a license to start, and a copy receives none of this Vault's secrets; test the upgrade on an installation with its own license")
	case seal.StorageType != "raft":
		return fmt.Errorf("this Vault stores its data in %s, but only a Raft snapshot can be restored into a copy: test the upgrade with a backup of that storage", seal.StorageType)
	}
	return nil
}

// unsealKeys returns the keys that unseal a copy; none with auto-unseal.
func (o *original) unsealKeys() [][]byte {
	if o.seal != nil {
		return nil
	}
	return o.unseal
}

func (o *original) wipe() {
	clear(o.token)
	for _, share := range o.unseal {
		clear(share)
	}
}

// past is the state of the original at the time of a snapshot.
type past struct {
	// backup means that the snapshot is a file of the user. has and token then come from the copies.
	backup   bool
	at       time.Time
	snapshot *snapshotfile.Spool
	has      *inventory // entries that were equal before and after the snapshot
	// token is a temporary token in the snapshot. It is valid in the copies, and revoked in the original.
	token string
	// auditUnknown means that the snapshot's audit devices could not be read, and withoutAudit that they were removed.
	auditUnknown, withoutAudit bool
}

// takeSnapshot takes a snapshot with a temporary token. The original revokes the token afterward, but it remains
// valid in the copies until the rehearsal ends.
func (o *original) takeSnapshot(ctx context.Context, ttl time.Duration) (_ *past, err error) {
	p := &past{}
	if p.snapshot, err = snapshotfile.NewSpool(); err != nil {
		return nil, err
	}
	err = o.withRoot(ctx, func(ctx context.Context, admin *api.Client) error {
		return withToken(ctx, admin, ttl, func(client *api.Client) error {
			before, err := take(ctx, client, nil)
			if err != nil {
				return err
			}
			p.at, p.token = time.Now(), client.Token()
			if err := client.Sys().RaftSnapshotWithContext(ctx, p.snapshot); err != nil {
				return fmt.Errorf("taking a snapshot: %w", err)
			}
			after, err := take(ctx, client, before)
			if err != nil {
				return err
			}
			p.has = stableEntries(before, after)
			return nil
		})
	})
	if err == nil && o.seal == nil && len(o.unseal) > o.threshold {
		_, err = o.selectKeys(ctx, p.snapshot)
	}
	if err != nil {
		return nil, errors.Join(err, p.snapshot.Close())
	}
	return p, nil
}

// withToken calls do with a temporary token that has admin's policies, and then revokes it. The token also expires
// after ttl.
func withToken(ctx context.Context, admin *api.Client, ttl time.Duration, do func(*api.Client) error) (err error) {
	if err := target.Grants(ctx, admin, "auth/token/create-orphan", "update"); err != nil {
		return fmt.Errorf("creating a short-lived token for the snapshot: %w", err)
	}
	made, err := admin.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{
		TTL: ttl.Round(time.Second).String(), ExplicitMaxTTL: ttl.Round(time.Second).String(), DisplayName: "vaultproof-rehearse",
	})
	if err != nil {
		return fmt.Errorf("creating a token for the snapshot: %w", err)
	}
	client, err := admin.Clone()
	if err != nil {
		return fmt.Errorf("preparing a client for the snapshot: %w", err)
	}
	client.SetToken(made.Auth.ClientToken)
	client.SetClientTimeout(0) // a large snapshot is slow; ctx limits it
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		//lint:ignore ownership this function created the token, and unlike vaultclient.RevokeToken it must report a 403
		if gone := client.Auth().Token().RevokeSelfWithContext(ctx, ""); gone != nil {
			err = errors.Join(err, fmt.Errorf("cannot revoke the snapshot token, which expires after %s: %w", ttl, gone))
		}
	}()
	return do(client)
}
