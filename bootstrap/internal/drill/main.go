// Package drill verifies that the newest snapshot can be restored. It loads the snapshot into a temporary Vault,
// unseals it with the keys in the key store, waits until it is active, and discards it.
//
// The drill runs in a dedicated pod on Vault's image. The restored copy has the real leases and would revoke live
// database credentials, so it starts without outbound network access (package offline). This process can still reach
// the key store and the snapshot store. With auto-unseal, the copy's connections lead to a proxy in this process, which
// admits only Cloud KMS.
//
// The result is stored with the snapshots, where the active pod's sidecar reads it. With --from, the drill verifies
// that snapshot before an operator deletes Vault's data to restore it, and stores no result.
package drill

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/copyfile"
	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// config is the command line.
type config struct {
	connect.Options
	copyTo, from      string
	place, endpoint   string
	interval          time.Duration
	every             int
	shares, threshold int
	vault, dir        string
	timeout           time.Duration
}

// Main runs a drill if one is due. It accepts the sidecar's flags and variables that locate the key store and the
// snapshots.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	c, err := parse(args, env)
	if err != nil {
		return err
	}
	if c.copyTo != "" {
		return copyfile.To(c.copyTo, "/proc/self/exe", 0o755)
	}
	place, name := restore.Locate(c.from, c.place)
	store, err := objectstore.Open(objectstore.Options{URL: place, Endpoint: c.endpoint})
	if err != nil {
		return err
	}
	keep, err := c.Custody(ctx)
	if err != nil {
		return err
	}
	defer keep.Close()
	key, release, err := c.Seal(ctx)
	if err != nil {
		return err
	}
	defer release()
	d := &drill{store: store, key: key, ring: &keys.Ring{Store: keep, Prefix: c.Prefix, Shares: c.shares}, threshold: c.threshold,
		between: time.Duration(c.every) * c.interval, program: c.vault, dir: filepath.Join(c.dir, "vault"), timeout: c.timeout, log: log}
	if c.from != "" {
		return d.verify(ctx, name)
	}
	return d.run(ctx)
}

func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap restore-drill", flag.ContinueOnError)
	c.Flags(fs)
	fs.StringVar(&c.copyTo, "copy-to", "", "copy this executable to the given path and exit, so that it can run in the Vault image")
	fs.StringVar(&c.from, "from", "",
		"verify this snapshot, even if no drill is due, and store no result: a URL, or a name in --snapshot-url")
	fs.StringVar(&c.place, "snapshot-url", "", "snapshot location: file:///path or gs://bucket/prefix")
	fs.StringVar(&c.endpoint, "snapshot-endpoint", "", "address of a Cloud Storage-compatible server, as http://host:port; defaults to Google Cloud Storage")
	fs.DurationVar(&c.interval, "snapshot-every", time.Hour, "how often the sidecar takes a snapshot")
	fs.IntVar(&c.every, "snapshot-drill", 24, "number of snapshots between restore drills; after a failed drill, every run tries again")
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys in the key store")
	fs.IntVar(&c.threshold, "threshold", 3, "number of unseal keys required to unseal Vault, if the snapshot does not specify it")
	fs.StringVar(&c.vault, "vault-program", "/bin/vault", "path of the Vault executable; must be the same version as the Vault that took the snapshots")
	fs.StringVar(&c.dir, "drill-dir", "/drill", "working directory with space for the snapshot plus twice its unpacked size; files created there are deleted afterward")
	fs.DurationVar(&c.timeout, "timeout", 30*time.Minute, "timeout for the restore, excluding the snapshot download")
	if err := connect.Parse(fs, args, env); err != nil {
		return c, err
	}
	return c, c.check()
}

func (c config) check() error {
	switch {
	case c.copyTo != "":
		return nil
	case c.from == "latest":
		return errors.New("--from requires the name of a snapshot, because latest can be another one by the time of the restore")
	case c.place == "" && !strings.Contains(c.from, "://"):
		return errors.New("--snapshot-url is required and must match the sidecar's")
	case c.every < 1 || c.interval <= 0:
		return fmt.Errorf("no drill would ever be due with --snapshot-drill %d and --snapshot-every %s: both must be greater than 0", c.every, c.interval)
	}
	if err := connect.CheckSeal(c.shares, c.threshold); err != nil {
		return err
	}
	return c.Check()
}
