// Package restore restores a snapshot into an empty cluster whose key store still holds the original unseal keys.
//
// It runs in the sidecar container of ordinal 0, whose Vault is empty:
//
//  1. Lock the storage against the sidecar, and verify that no pod has data. An unresponsive pod might.
//  2. Download the snapshot to the volume, verify it, and match it against the unseal keys. Nothing has changed yet.
//  3. Refuse another version of Vault, or if another Vault with these keys may serve and is not named (package takeover).
//  4. Mark the storage for a restore, and initialize Vault with temporary in-memory keys. Their number matches the
//     snapshot's, because Vault caches it until it restarts.
//  5. Load the snapshot. Vault lacks its keys and seals itself.
//  6. Record that in the marker, unseal Vault with the keys in the key store, and remove the marker.
//  7. Supersede the named Vaults. If that fails, the sidecar does so later.
//
// The new Raft configuration contains only ordinal 0. The other pods are empty and join automatically.
//
// With auto-unseal, the Cloud KMS key takes the place of the unseal keys. Vault does not seal itself in step 5, so the
// marker of step 6 is written before it, and the sidecar keeps any snapshot that was loaded. The sidecar
// restarts Vault instead of unsealing it, and this process restarts any pod that joined the temporary Vault.
//
// The restore survives the end of the connection that started it (see Log).
//
// If this process dies before step 6, the marker makes the sidecar wipe the storage, and the restore can be rerun. If
// it dies during step 6, the sidecar completes the restore, and a rerun leaves the data unchanged.
package restore

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// stdin is the location of the snapshot in a migration.
const stdin = "-"

// config is the command line.
type config struct {
	connect.Options
	from, place, endpoint string
	pod, peers, gone      string
	supersede             string
	storageDir, kubeToken string
	shares, threshold     int
	peerWait, timeout     time.Duration
	discard, upgrade      bool
}

// Main restores one snapshot. It accepts the sidecar's flags and variables that locate Vault, the key store and the
// snapshots.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	c, err := parse(args, env)
	if err != nil {
		return err
	}
	place, name := Locate(c.from, c.place)
	store, err := objectstore.Open(objectstore.Options{URL: place, Endpoint: c.endpoint})
	if err != nil {
		return err
	}
	return c.run(ctx, env, log, func(ctx context.Context, r *restore) error {
		r.store, r.name, r.byURL, r.upgrade = store, name, place != c.place, c.upgrade
		return r.run(ctx)
	})
}

// run connects to the pods and the key store, and calls do with the timeout.
func (c config) run(ctx context.Context, env func(string) (string, bool), log *slog.Logger,
	do func(context.Context, *restore) error,
) (err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	defer func() {
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = fmt.Errorf("the restore did not finish within %s: increase --timeout for a large snapshot (%w)", c.timeout, err)
		}
	}()
	own, err := c.Vault()
	if err != nil {
		return err
	}
	peers, err := c.Peers(c.pod, c.peers)
	if err != nil {
		return err
	}
	gone := connect.List(c.gone)
	for _, pod := range gone {
		if peers[pod] == nil {
			return fmt.Errorf("--gone-pods lists %q, which is not one of the other pods: %s", pod, strings.Join(slices.Sorted(maps.Keys(peers)), ", "))
		}
	}
	dir, err := storage.Open(c.storageDir)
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
	r := &restore{vault: own, peers: peers, gone: gone, peerWait: c.peerWait, dir: dir, keyStore: keep, discard: c.discard, log: log,
		ring: &keys.Ring{Store: keep, Prefix: c.Prefix, Shares: c.shares}, key: key, threshold: c.threshold, named: connect.List(c.supersede), hit: failpoint.Hit}
	r.useKubernetes(c, env)
	return do(ctx, r)
}

func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap restore", flag.ContinueOnError)
	c.Flags(fs)
	fs.StringVar(&c.from, "from", "", "snapshot to restore: a URL (file:///path/name or gs://bucket/prefix/name), a name in --snapshot-url, or latest for the newest snapshot there that matches the unseal keys in the key store")
	fs.StringVar(&c.place, "snapshot-url", "", "snapshot location: file:///path or gs://bucket/prefix")
	fs.StringVar(&c.endpoint, "snapshot-endpoint", "", "address of a Cloud Storage-compatible server, as http://host:port; defaults to Google Cloud Storage")
	fs.StringVar(&c.pod, "pod-name", "", "name of this pod, which must end in the ordinal 0")
	fs.StringVar(&c.peers, "peers", "", "comma-separated HTTPS addresses of all Vault pods, by host name; nothing is restored if any of them has data")
	fs.StringVar(&c.gone, "gone-pods", "", "comma-separated names of pods whose data is permanently lost; nothing is restored if any other pod does not respond")
	fs.BoolVar(&c.discard, "discard", false, "discard data that an earlier restore loaded and the sidecar has not unsealed yet, so that a different snapshot can be restored")
	fs.BoolVar(&c.upgrade, "upgrade", false, "restore another deployment's snapshot although it is from an earlier version of Vault than this pod runs")
	fs.StringVar(&c.storageDir, "storage-dir", "", "the sidecar's directory on Vault's data volume; needs space for the snapshot plus twice its unpacked size")
	fs.StringVar(&c.kubeToken, "kube-token-file", kube.DefaultTokenFile, "file with the Kubernetes API token, in the same directory as ca.crt and namespace; it identifies this deployment")
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys in the key store")
	fs.IntVar(&c.threshold, "threshold", 3, "number of unseal keys required to unseal Vault, if the snapshot does not specify it")
	fs.DurationVar(&c.peerWait, "peer-wait", peerWait, "how long to wait for each of the other pods to respond")
	fs.DurationVar(&c.timeout, "timeout", 30*time.Minute, "timeout for the entire restore")
	takeover.Flag(fs, &c.supersede)
	failpoint.Flags(fs)
	if err := connect.Parse(fs, args, env); err != nil {
		return c, err
	}
	return c, c.check()
}

func (c config) check() error {
	switch {
	case c.from == "":
		return errors.New("no snapshot specified: set --from to a snapshot URL, a snapshot name, or latest")
	case c.place == "" && c.from != stdin && !strings.Contains(c.from, "://"):
		return fmt.Errorf("--from %s is not a URL, so --snapshot-url is required", c.from)
	case !strings.HasSuffix(c.pod, "-0"):
		return fmt.Errorf("this is pod %q, but a restore must run in the pod with ordinal 0, which the others then join: run it there, or set --pod-name", c.pod)
	case c.Copy && c.supersede != "":
		return errors.New("this deployment is a copy, which supersedes no Vault: omit --supersede")
	case c.storageDir == "":
		return errors.New("--storage-dir is required and must match the sidecar's: without the storage markers, an interrupted restore cannot be distinguished from a Vault with data")
	}
	if err := connect.CheckSeal(c.shares, c.threshold); err != nil {
		return err
	}
	return c.Check()
}

// Locate returns the location and the name of a snapshot, which from specifies by its URL or by its name in place.
func Locate(from, place string) (location, name string) {
	if !strings.Contains(from, "://") {
		return place, from
	}
	name = path.Base(from)
	return strings.TrimSuffix(from, "/"+name), name
}
