package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
)

// Archive is a backup that was verified, or that is known to be unusable.
type Archive struct {
	name string
	// defect is why it cannot be restored. The remaining fields are then zero.
	defect error
	data   *snapshotfile.Spool
	taken  time.Time
	seal   snapshot.Info
	// source is nil until keys have decrypted the archive.
	source *migration.Source
}

// MissingArchive stands for a backup that should exist, and fails a drill.
func MissingArchive(name string, cause error) *Archive { return &Archive{name: name, defect: cause} }

// NewArchive converts a result of package snapshotfile. A damaged backup is not an error, but fails a drill.
func NewArchive(name string, file *snapshotfile.File, err error) (*Archive, error) {
	switch {
	case errors.Is(err, snapshot.ErrBad):
		return &Archive{name: name, defect: err}, nil
	case err != nil:
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	return &Archive{name: name, data: file.Spool, taken: file.Taken, seal: file.Info}, nil
}

// OpenArchive is NewArchive for [snapshotfile.Open].
func OpenArchive(ctx context.Context, path string) (*Archive, error) {
	file, err := snapshotfile.Open(ctx, path)
	return NewArchive(snapshotfile.Name(path), file, err)
}

// Close discards a temporary file.
func (a *Archive) Close() {
	if a.data != nil {
		_ = a.data.Close() // it was only read since its verification
	}
}

func (a *Archive) past() *past {
	return &past{backup: true, at: a.taken, snapshot: a.data, auditUnknown: a.source == nil}
}

// AutoUnseals reports whether only a key service can unseal the backup.
func (a *Archive) AutoUnseals() bool { return a.seal.AutoUnseal() }

// openWith returns why a copy of o cannot or must not open the archive, as far as that is known without a copy.
// Otherwise it gives o the archive's number of keys, which a rekey may have changed since.
func (a *Archive) openWith(ctx context.Context, o *original) (err error) {
	switch {
	case a.defect != nil || a.seal.Threshold == 0: // without a seal configuration, only Vault can tell
		return a.defect
	case a.AutoUnseals() != (o.seal != nil):
		return fmt.Errorf("it has the seal %.40q, unlike this Vault: it belongs to another Vault, or predates a seal migration", a.seal.Type)
	}
	o.shares, o.threshold = a.seal.Shares, a.seal.Threshold
	if o.seal != nil {
		return nil
	}
	if a.source == nil {
		a.source, err = o.selectKeys(ctx, a.data)
	} else { // Precheck has selected them
		o.unseal = slices.Concat(a.source.Keys(), o.unseal)
	}
	if a.source == nil {
		return err
	}
	running, err := version.ParseGeneric(o.version) // Precheck has none
	if err == nil && running.LessThan(a.source.Version.WithPatch(0)) {
		return fmt.Errorf("%w, because it is from Vault %s, and Vault %s does not support its data: drill with that version",
			errUnusable, a.source.Version, o.version)
	}
	err = checkAuditDevices(a.source.AuditDevices())
	if err != nil {
		return fmt.Errorf("%w, because %w, and take a new backup", errUnusable, err)
	}
	return nil
}

// selectKeys moves the keys that unseal a snapshot to the front, because a copy gets the first ones. It returns neither
// a source nor an error if only Vault can test the keys, such as for a Vault that was initialized before 1.3.
func (o *original) selectKeys(ctx context.Context, data *snapshotfile.Spool) (*migration.Source, error) {
	source, err := migration.Inspect(data.Reader(ctx), o.unseal)
	switch {
	case err == nil:
		o.unseal = slices.Concat(source.Keys(), o.unseal) // wipe needs all
		return source, nil
	case errors.Is(err, migration.ErrKeys):
		return nil, err
	case errors.Is(err, migration.ErrTooManyKeys), ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %w", errUnusable, err)
	}
	return nil, nil
}
