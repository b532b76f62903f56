package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// staged is a downloaded snapshot with its unseal keys. Downloading first keeps the time short in which Vault is
// unsealed without its data.
type staged struct {
	name, path       string
	info             snapshot.Info
	total, threshold int       // of the snapshot's seal
	kept             seal.Keys // all readable keys in the key store
	shares           seal.Keys // the subset used to unseal
	manualKeys       *vault.Keys
}

func (s *staged) close() {
	s.kept.Wipe()
	if s.manualKeys != nil {
		s.manualKeys.Wipe()
	}
	_ = os.Remove(s.path)
}

func (r *restore) fetchOne(ctx context.Context, name string) (*staged, error) {
	begin := time.Now()
	// The path is fixed, so this overwrites any file left by a killed attempt.
	s := &staged{name: name, path: r.dir.Staged()}
	if err := r.copy(ctx, s); err != nil {
		s.close()
		return nil, fmt.Errorf("cannot download the snapshot, nothing was changed: %w", err)
	}
	r.log.Info("snapshot downloaded and verified", "snapshot", r.store.URL(s.name), "raftIndex", s.info.Index, "ms", time.Since(begin).Milliseconds())
	s.total, s.threshold = s.info.Shares, s.info.Threshold
	if s.threshold == 0 {
		s.total, s.threshold = r.ring.Shares, r.threshold
		r.log.Warn("the snapshot does not specify its number of unseal keys; using the configured number", "shares", s.total, "threshold", s.threshold)
	}
	if err := r.seal().match(ctx, s); err != nil {
		s.close()
		return nil, fmt.Errorf("%s: %w", r.store.URL(name), err)
	}
	return s, nil
}

func (r *restore) copy(ctx context.Context, s *staged) error {
	from, err := r.store.Get(ctx, s.name)
	if err != nil {
		return err
	}
	defer from.Close()
	return r.stage(from, r.store.URL(s.name), s)
}

// stage streams a snapshot to the volume while verifying it. origin names it in errors.
func (r *restore) stage(from io.Reader, origin string, s *staged) error {
	r.progress.now("downloading the snapshot")
	to, err := os.OpenFile(s.path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("creating a file for the snapshot: %w", err)
	}
	disk := &disk{File: to}
	s.info, err = snapshot.Check(io.TeeReader(r.progress.read(from), disk))
	switch {
	case disk.err != nil:
		err = fmt.Errorf("writing the snapshot to Vault's data volume: %w", disk.err)
	case err != nil:
		err = fmt.Errorf("%s: %w", origin, err)
	}
	return errors.Join(err, to.Close())
}

// disk records a write error, so that it is not mistaken for a corrupt snapshot.
type disk struct {
	*os.File
	err error
}

func (d *disk) Write(p []byte) (int, error) {
	n, err := d.File.Write(p)
	if err != nil {
		d.err = err
	}
	return n, err
}
