package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// drill is one restore drill.
type drill struct {
	store     objectstore.Store
	ring      *keys.Ring
	key       *kms.Key      // nil for a Shamir seal
	threshold int           // used if the snapshot does not specify one
	between   time.Duration // interval between drills
	program   string        // the Vault executable
	dir       string        // working directory; deleted afterward
	timeout   time.Duration
	log       *slog.Logger
	restored  func(*vault.Client) // for tests: called while the restored Vault is active
}

// sealMethod contains the steps of a drill that depend on Vault's seal.
type sealMethod interface {
	// fits reports whether the seal's keys are known to match a snapshot.
	fits(ctx context.Context, info snapshot.Info) bool
	// keys names those keys in a message.
	keys() string
	// restore restores a snapshot into a temporary Vault, which it starts, and leaves that unsealed.
	restore(ctx context.Context, t *trial, c candidate) error
}

func (d *drill) seal() sealMethod {
	if d.key != nil {
		return autoUnseal{d}
	}
	return shamir{d}
}

// errUntried marks errors that prove nothing about the snapshot. They are not recorded as a result; if they persist,
// the drill is reported as missing.
var errUntried = errors.New("cannot test the restore of the snapshot")

func untried(doing string, err error) error {
	return fmt.Errorf("%w: %s: %w", errUntried, doing, err)
}

func (d *drill) run(ctx context.Context) error {
	newest, err := snapshot.Newest(ctx, d.store)
	if errors.Is(err, snapshot.ErrNone) {
		d.log.Info("there is no snapshot to restore yet", "at", d.store.URL(""))
		return nil
	} else if err != nil {
		return untried("listing snapshots", err)
	}
	last := map[string]snapshot.Drill{} // by cluster
	due := false
	for _, one := range newest {
		if last[one.Cluster], err = snapshot.ReadDrill(ctx, d.store, one.Cluster); err != nil {
			return untried("reading the result of the last drill", err)
		}
		due = due || d.due(last[one.Cluster], one)
	}
	if !due {
		d.log.Info("no drill is due", "newest", newest[0].Name)
		return nil
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return untried("creating a directory", err)
	}
	defer os.RemoveAll(d.dir)
	c, err := d.choose(ctx, newest)
	if err != nil {
		return err
	}
	// A restored Vault and its original have the same keys, and each expects a drill of its own series.
	i := slices.IndexFunc(newest, func(one snapshot.Found) bool {
		return snapshot.SameVault(one.Cluster, c.Cluster) && d.due(last[one.Cluster], one)
	})
	if i < 0 { // the drill was due for another cluster
		d.log.Info("no drill is due", "newest", c.Name)
		return nil
	}
	if newest[i].Name != c.Name {
		if c, err = d.fetch(ctx, newest[i]); err != nil {
			return err
		}
	}
	return d.try(ctx, c, last[c.Cluster].Restored)
}

// verify restores one snapshot. It records no result, because /status reports the drills of the newest snapshots.
func (d *drill) verify(ctx context.Context, name string) error {
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return untried("creating a directory", err)
	}
	defer os.RemoveAll(d.dir)
	c, err := d.fetch(ctx, snapshot.Named(name))
	if err == nil {
		c.chosen = true
		err = d.test(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("%s was not verified, so do not delete Vault's data: %w", d.store.URL(name), err)
	}
	return nil
}

// test restores a snapshot into a temporary Vault. The restore runbook requires the message that it logs on success.
func (d *drill) test(ctx context.Context, c candidate) error {
	d.log.Info("restoring a snapshot into a temporary Vault without network access", "snapshot", d.store.URL(c.Name), "bytes", c.Size)
	if c.bad != nil {
		return c.bad
	}
	begin := time.Now()
	if err := d.restore(ctx, c); err != nil {
		return err
	}
	d.log.Info("restore drill passed: the temporary Vault was unsealed and became active; discarding it",
		"snapshot", c.Name, "seconds", time.Since(begin).Seconds())
	return nil
}

// try restores a snapshot and records the result. restored names the last snapshot that restored successfully.
func (d *drill) try(ctx context.Context, c candidate, restored string) error {
	begin := time.Now()
	verdict := d.test(ctx, c)
	if ctx.Err() != nil || errors.Is(verdict, errUntried) {
		return errors.Join(ctx.Err(), verdict)
	}
	outcome := snapshot.Drill{Snapshot: c.Name, At: objectstore.Now(d.store).UTC(), Seconds: time.Since(begin).Seconds(), Restored: restored}
	if verdict == nil {
		outcome.Restored = c.Name
	} else {
		outcome.Error = verdict.Error()
		verdict = fmt.Errorf("cannot restore %s: %w", d.store.URL(c.Name), verdict)
	}
	return errors.Join(verdict, outcome.Write(ctx, d.store))
}

// due reports whether to restore the newest snapshot. A failed drill is always retried, because a newer snapshot may
// restore or the key store may have recovered.
func (d *drill) due(last snapshot.Drill, newest snapshot.Found) bool {
	if last.Snapshot == "" || last.Error != "" {
		return true
	}
	// Allow slack: snapshots run slightly late, and the drill has its own schedule.
	return newest.At.Sub(last.At) > d.between-d.between/24
}

// candidate is a snapshot on disk.
type candidate struct {
	snapshot.Found
	path string
	info snapshot.Info
	bad  error // set if the snapshot is corrupt
	// chosen means that an operator is about to delete Vault's data to restore it.
	chosen bool
}

// choose downloads the newest snapshot. If several clusters share the location, it picks the newest one that matches
// the unseal keys. If none matches, no drill runs, because the result would be recorded for another cluster.
func (d *drill) choose(ctx context.Context, newest []snapshot.Found) (candidate, error) {
	if len(newest) == 1 {
		return d.fetch(ctx, newest[0])
	}
	for _, one := range newest {
		c, err := d.fetch(ctx, one)
		if err != nil {
			return c, err
		}
		if c.bad == nil && d.seal().fits(ctx, c.info) {
			return c, nil
		}
	}
	return candidate{}, untried("finding this Vault's snapshots", fmt.Errorf("%s contains snapshots of %d Vault clusters, and %s match none of their newest snapshots: "+
		"check that the keys are enabled and readable, and give each Vault its own SNAPSHOT_URL", d.store.URL(""), len(newest), d.seal().keys()))
}

// fetch downloads and verifies a snapshot.
func (d *drill) fetch(ctx context.Context, found snapshot.Found) (candidate, error) {
	c := candidate{Found: found, path: filepath.Join(d.dir, "snapshot")}
	from, err := d.store.Get(ctx, c.Name)
	if err != nil {
		return c, untried("downloading the snapshot", err)
	}
	defer from.Close()
	to, err := os.Create(c.path)
	if err != nil {
		return c, untried("creating a file for the snapshot", err)
	}
	defer to.Close()
	// Copy before verifying, so that a full disk is not reported as a corrupt snapshot.
	c.Size, err = io.Copy(to, from)
	if err != nil {
		return c, untried("downloading the snapshot", err)
	}
	if _, err := to.Seek(0, io.SeekStart); err != nil {
		return c, untried("rereading the snapshot", err)
	}
	c.info, c.bad = snapshot.Check(to)
	if c.bad != nil && !errors.Is(c.bad, snapshot.ErrBad) {
		return c, untried("rereading the snapshot", c.bad)
	}
	return c, nil
}

// keyStoreFailed reports whether the key store was unavailable or denied access, which is not the snapshot's fault.
func keyStoreFailed(err error) bool {
	return errors.Is(err, custody.ErrUnavailable) || errors.Is(err, custody.ErrDenied)
}
