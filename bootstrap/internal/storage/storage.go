// Package storage keeps two marker files on Vault's data volume, so that they are lost only with the data. They cover
// the one case that the key store cannot: a sidecar that initialized Vault and died before storing the keys.
//
//   - "fresh" is written before sys/init and removed before the first unseal key is submitted. While it exists, the
//     storage was never unsealed and holds nothing of value. It records its purpose in one line of JSON, and
//     contains no plaintext secret. A Vault with auto-unseal does not stay sealed; see [Fresh.Keys] and
//     [Fresh.Temporary] for what the marker proves there.
//   - "rebuild" tells Vault's container to wipe the storage before starting Vault. It is written and honored only
//     while "fresh" exists.
//
// Every change is atomic and durable before the call returns: files are renamed into place, and the directory is synced.
package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Purpose is the reason that storage was marked as fresh.
type Purpose string

// The purposes.
const (
	Init    Purpose = "init"    // a new Vault, whose keys go to the key store
	Restore Purpose = "restore" // a restore, whose temporary keys are not stored
)

// Fresh is the content of the "fresh" marker.
type Fresh struct {
	Purpose Purpose   `json:"purpose"`
	Claim   string    `json:"claim"` // keys.Claim.ID of the claim under which an initialization began
	At      time.Time `json:"at"`
	// Loaded means that the snapshot is loaded and matches the stored keys. Releases without this field require
	// loading the snapshot again.
	Loaded bool `json:"loaded,omitempty"`
	// Keys is the response to sys/init of a Vault with auto-unseal, encrypted with the seal's key, in base64. It is saved
	// before any of it reaches the key store. Without it, no credential has left the sidecar's memory, so no client can have
	// written to Vault. With it, the storage is never wiped.
	Keys string `json:"keys,omitempty"`
	// Temporary is the cluster ID of the empty Vault with auto-unseal into which a snapshot is loaded. Such a Vault
	// serves the snapshot immediately, so Loaded is set beforehand, and only this ID proves that loading failed.
	Temporary string `json:"temporary,omitempty"`
}

// HasSnapshot reports whether the storage may contain a restored snapshot. cluster is Vault's current cluster ID, or
// empty if that is unknown.
func (f Fresh) HasSnapshot(cluster string) bool {
	return f.Loaded && (cluster == "" || cluster != f.Temporary)
}

// ErrGarbled means that the marker exists but cannot be parsed.
var ErrGarbled = errors.New("cannot parse its content")

// Dir is the folder of the markers.
type Dir struct {
	path string
	hit  func(moment string) // failpoint hook for crash tests
}

// Open opens the directory at path, which must exist.
func Open(path string) (*Dir, error) {
	const fix = "mount the bootstrap directory of Vault's data volume there, or set --storage-dir to an empty value to disable markers"
	fi, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("finding the storage marker directory (%s): %w", fix, err)
	}
	if !fi.IsDir() {
		return nil, fmt.Errorf("the storage marker path %s is not a directory: %s", path, fix)
	}
	return &Dir{path: path, hit: failpoint.Hit}, nil
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

const (
	fresh   = "fresh"
	rebuild = "rebuild"
	lock    = "lock"
	staged  = "restoring.snap"
)

// Staged returns the path for the snapshot being restored. It is on this volume because others may be too small. Settle
// removes the file, because a killed restore does not.
func (d *Dir) Staged() string { return d.file(staged) }

// Fresh reads the marker; found is true even if its content is ErrGarbled.
func (d *Dir) Fresh() (f Fresh, found bool, err error) {
	raw, err := bounded.ReadFile(d.file(fresh), largestMarker)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Fresh{}, false, nil
	case err != nil && !errors.Is(err, bounded.ErrTooLarge):
		return Fresh{}, false, fmt.Errorf("reading the storage marker: %w", err)
	}
	f, ok := parseFresh(raw)
	if !ok {
		return Fresh{}, true, fmt.Errorf("storage marker %s: %w", d.file(fresh), ErrGarbled)
	}
	return f, true, nil
}

// largestMarker is the maximum size of a marker in bytes. A typical one has about a hundred, or a thousand with keys.
const largestMarker = 4 << 10

// MaxSavedKeys is the largest number of recovery keys that fit in a marker.
const MaxSavedKeys = 32

// parseFresh reports whether text is a marker that this version understands.
func parseFresh(text []byte) (f Fresh, ok bool) {
	if json.Unmarshal(text, &f) != nil || f.Purpose != Init && f.Purpose != Restore {
		return Fresh{}, false
	}
	return f, true
}

// Begin marks empty storage as fresh, and clears any wipe request, which is now fulfilled.
func (d *Dir) Begin(f Fresh) error {
	f.At = f.At.UTC().Truncate(time.Second)
	raw, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("encoding the storage marker: %w", err)
	}
	if err := d.remove(rebuild); err != nil {
		return err
	}
	return d.write(fresh, append(raw, '\n'))
}

// AskRebuild requests that the storage be emptied when Vault starts next. It
// refuses if the storage is not marked as fresh.
func (d *Dir) AskRebuild() error {
	if mark, found, err := d.Fresh(); err != nil {
		return err
	} else if !found || mark.Keys != "" {
		return fmt.Errorf("refusing to request a wipe: %s does not mark the storage as never unsealed", d.path)
	}
	if rebuildRequested, err := d.RebuildAsked(); rebuildRequested || err != nil {
		return err
	}
	return d.write(rebuild, nil)
}

// RebuildAsked reports whether the next start of Vault empties the storage.
func (d *Dir) RebuildAsked() (bool, error) {
	at, err := d.RebuildAskedAt()
	return !at.IsZero(), err
}

// RebuildAskedAt returns the time of that request, or the zero time without one.
func (d *Dir) RebuildAskedAt() (time.Time, error) {
	request, err := os.Stat(d.file(rebuild))
	if errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, nil
	} else if err != nil {
		return time.Time{}, fmt.Errorf("checking for a request to wipe the storage: %w", err)
	}
	return request.ModTime(), nil
}

// Rebuilt removes the request, once the storage is empty.
func (d *Dir) Rebuilt() error { return d.remove(rebuild) }

// Settle removes both markers, the wipe request first, so that the storage is kept from now on. It first removes any
// snapshot left by a killed restore, because nothing looks for that file once the markers are gone.
func (d *Dir) Settle() error {
	left := os.Remove(d.Staged()) // synced with the first marker's removal
	if errors.Is(left, fs.ErrNotExist) {
		left = nil
	}
	return errors.Join(left, d.remove(rebuild), d.remove(fresh))
}
