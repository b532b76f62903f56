package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// checkAuditDevices rejects a Vault whose copy would log plaintext, or could not audit any request. The snapshot
// includes the audit devices, and Vault fails a request that none of them records.
func checkAuditDevices(devices map[string]*api.Audit) error {
	var remote []string
	for _, path := range slices.Sorted(maps.Keys(devices)) {
		device := devices[path]
		if vaultclient.LogsRaw(device.Options) {
			return fmt.Errorf("a copy would write keys and secrets to its node's disk: enable the audit device %s without log_raw", path)
		}
		if device.Type != "file" {
			remote = append(remote, path+" ("+device.Type+")")
		}
	}
	if len(remote) == 0 || len(remote) < len(devices) {
		return nil
	}
	return fmt.Errorf("an isolated copy cannot reach any of this Vault's audit devices (%s) and would reject every request: "+
		"enable a local audit device for the copies, for example with `vault audit enable -path=rehearsal file file_path=stdout`",
		strings.Join(remote, ", "))
}

// errAuditUnknown means that a copy became active with a backup, but must receive no key or token. With auto-unseal, only
// a request with a token reveals the audit devices, and a device with log_raw would log that request.
var errAuditUnknown = errors.New("the backup's audit devices are unknown")

// tryCurrentVersion is try for the first copy. If that must receive no key or token, it has still shown that Vault
// starts with the backup's audit devices, and the following copies get the backup without them.
func (r *session) tryCurrentVersion(ctx context.Context, image string) (Trial, error) {
	unread := len(r.result.Unread)
	trial, err := r.try(ctx, forRollback, image)
	if !errors.Is(err, errAuditUnknown) {
		return trial, err
	}
	slog.Info("the backup was restored; repeating that without its audit devices, which could log the keys")
	err = r.backup.removeAuditDevices(ctx)
	if err != nil {
		return trial, err
	}
	r.result.Unread = append(r.result.Unread[:unread], Unread{ // the next copy repeats what this one has added
		Part: "the audit log",
		Why:  "Vault started with the backup's audit devices, but the copy that was used had none, because they could log the keys",
	})
	return r.try(ctx, forRollback, image)
}

// removeAuditDevices replaces the snapshot with a temporary copy, which the caller closes.
func (p *past) removeAuditDevices(ctx context.Context) error {
	without, err := snapshotfile.NewSpool()
	if err != nil {
		return err
	}
	err = snapshot.CopyWithout(without, p.snapshot.Reader(ctx), snapshot.AuditTables...)
	if err != nil {
		return errors.Join(err, without.Close())
	}
	p.snapshot, p.auditUnknown, p.withoutAudit = without, false, true
	return nil
}
