package rehearse

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// Archive is a backup whose checksums were verified. Only small parts of it are ever in memory.
type Archive struct {
	name string
	// defect is why it cannot be restored. The remaining fields may then be zero.
	defect error
	data   *spool
	taken  time.Time
	seal   snapshot.Info
	// source is nil until keys have decrypted the archive.
	source *migration.Source
}

// MissingArchive stands for a backup that should exist, and fails a drill.
func MissingArchive(name string, cause error) *Archive { return &Archive{name: name, defect: cause} }

// OpenArchive verifies a snapshot file. A corrupt file is not an error, but fails a drill.
func OpenArchive(path string) (*Archive, error) {
	if err := CheckSnapshotFile(path); err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	data := &spool{file: file}
	data.size, err = file.Seek(0, io.SeekEnd)
	return verified(path, data, err)
}

// ReceiveArchive is OpenArchive for a snapshot that write streams. It keeps it in an encrypted temporary file.
func ReceiveArchive(name string, write func(io.Writer) error) (*Archive, error) {
	data, err := newSpool()
	if err != nil {
		return nil, err
	}
	return verified(name, data, write(data))
}

func verified(name string, data *spool, err error) (*Archive, error) {
	a := &Archive{name: name, data: data}
	if err == nil {
		a.seal, err = snapshot.Check(data.reader())
	}
	if err == nil {
		a.taken, err = takenAt(data.reader())
	}
	switch {
	case errors.Is(err, snapshot.ErrBad) && data.size == 0:
		a.defect = fmt.Errorf("%w: it is empty", snapshot.ErrBad)
	case errors.Is(err, snapshot.ErrBad) && isWrapped(data):
		return nil, errors.Join(fmt.Errorf("%s is encrypted or compressed again: unpack it, and pipe it to `vaultproof drill -`", name), data.Close())
	case errors.Is(err, snapshot.ErrBad) && errors.Is(err, io.ErrUnexpectedEOF):
		a.defect = fmt.Errorf("%w: it is truncated after %d bytes", snapshot.ErrBad, data.size)
	case errors.Is(err, snapshot.ErrBad):
		a.defect = err
	case err != nil:
		return nil, errors.Join(fmt.Errorf("reading %s: %w", name, err), data.Close())
	}
	return a, nil
}

// wrappers start the output of gzip, zstd, xz, zip, age, armored OpenPGP and OpenSSL.
var wrappers = []string{"\x1f\x8b", "\x28\xb5\x2f\xfd", "\xfd7zXZ", "PK\x03\x04", "age-encryption", "-----BEGIN ", "Salted__"}

// isWrapped reports whether a file that is no snapshot may contain one, and so is no proof of a bad backup.
func isWrapped(data *spool) bool {
	var content io.Reader = data.reader()
	unpacked, err := gzip.NewReader(data.reader())
	if err == nil { // a snapshot has one layer of gzip
		content = unpacked
	}
	start, _ := io.ReadAll(io.LimitReader(content, 16)) // a truncated file is not wrapped
	return len(start) == 16 && slices.ContainsFunc(wrappers, func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) })
}

// takenAt reads the time from the archive, because a download resets the file's own.
func takenAt(archive io.Reader) (time.Time, error) {
	unpacked, err := gzip.NewReader(archive)
	if err != nil {
		return time.Time{}, err
	}
	first, err := tar.NewReader(unpacked).Next()
	if err != nil {
		return time.Time{}, err
	}
	return first.ModTime, nil
}

// Close discards a temporary file.
func (a *Archive) Close() {
	if a.data != nil {
		_ = a.data.Close() // it was only read since its verification
	}
}

func (a *Archive) past() *past { return &past{backup: true, at: a.taken, snapshot: a.data} }

// AutoUnseals reports whether only a key service can unseal the backup.
func (a *Archive) AutoUnseals() bool { return a.seal.AutoUnseal() }

// openWith returns why a copy of o cannot or must not open the archive, as far as that is known without a copy.
// Otherwise it gives o the archive's number of keys, which a rekey may have changed since.
func (a *Archive) openWith(o *original) error {
	switch {
	case a.defect != nil || a.seal.Threshold == 0: // without a seal configuration, only Vault can tell
		return a.defect
	case a.AutoUnseals() != (o.seal != nil):
		return fmt.Errorf("it has the seal %.40q, unlike this Vault: it belongs to another Vault, or predates a seal migration", a.seal.Type)
	}
	o.shares, o.threshold = a.seal.Shares, a.seal.Threshold
	switch {
	case o.seal != nil:
		return nil
	case len(o.unseal) < o.threshold:
		return fmt.Errorf("it requires %d unseal keys, and got %d: add the others to the keys file, one on each line",
			o.threshold, len(o.unseal))
	case a.source == nil && len(a.seal.Keys.RootKey().Sealed) > 0: // a Vault initialized before 1.3 stores no root key
		var err error
		a.source, err = migration.Inspect(a.data, o.unseal)
		if errors.Is(err, migration.ErrKeys) { // the copy decides about any other error
			return err
		}
	}
	if a.source == nil {
		return nil
	}
	o.unseal = slices.Concat(a.source.Keys(), o.unseal) // a copy gets the first keys, and wipe needs all
	running, err := version.ParseGeneric(o.version)     // Precheck has none
	if err == nil && running.LessThan(a.source.Version.WithPatch(0)) {
		return fmt.Errorf("%w, because it is from Vault %s, and Vault %s does not support its data: drill with that version",
			errUnusable, a.source.Version, o.version)
	}
	return checkCopyCanAudit(a.source.AuditDevices())
}
