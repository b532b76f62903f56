package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/offline"
	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

const (
	// pollEvery is the interval for polling Vault.
	pollEvery = 100 * time.Millisecond
	// startTimeout is how long an empty Vault may take to answer.
	startTimeout = time.Minute
	// tail is how much of Vault's log is shown if a snapshot does not restore, in bytes.
	tail = 4000
)

// trial is the temporary Vault.
type trial struct {
	*vault.Client
	ended <-chan error // nil until Vault has started
	// shares and threshold configure its temporary keys like the snapshot's.
	shares, threshold int
}

// sealAccess is what a temporary Vault needs for auto-unseal.
type sealAccess struct {
	stanza string
	env    []string
	proxy  string // the only address to which Vault can connect
}

// restore returns an error if the snapshot cannot be restored.
func (d *drill) restore(ctx context.Context, c candidate) (err error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	t := &trial{shares: c.info.Shares, threshold: c.info.Threshold}
	if t.threshold == 0 {
		t.shares, t.threshold = d.ring.Shares, d.threshold
	}
	defer func() {
		if t.ended == nil {
			return
		}
		if err != nil {
			d.log.Warn("last log lines of the temporary Vault", "log", child.Tail(d.file("log"), tail))
		}
		cancel()
		for range t.ended { // its files can be deleted once it is gone
		}
	}()
	if err := d.seal().restore(ctx, t, c); err != nil {
		return err
	}
	if err := t.await(ctx, t.Active); err != nil {
		return fmt.Errorf("waiting for the restored Vault to become active: %w", err)
	}
	// The snapshot's name identifies the cluster that the data must belong to.
	id, err := t.Cluster(ctx)
	if err == nil && c.Cluster != "" && !snapshot.SameVault(id, c.Cluster) {
		err = fmt.Errorf("the snapshot contains data of cluster %s, but its name specifies %s", id, c.Cluster)
	}
	if err == nil && c.chosen {
		err = t.refuseNewer(ctx, c)
	}
	if err == nil && d.restored != nil {
		d.restored(t.Client)
	}
	return err
}

// refuseNewer fails for a snapshot that the restore would refuse only after the data is deleted.
func (t *trial) refuseNewer(ctx context.Context, c candidate) error {
	taken, running, err := restore.Versions(ctx, c.path, t.Client)
	if taken == nil || running.AtLeast(taken) {
		return err
	}
	return fmt.Errorf("%w: it is from Vault %s, but the stack runs Vault %s; choose one from before that upgrade",
		restore.ErrVersion, taken, running)
}

// start starts an empty Vault, which ends with ctx, and waits until it responds.
func (d *drill) start(ctx context.Context, t *trial, access sealAccess) error {
	err := d.launch(ctx, t, access)
	if err == nil {
		err = t.awaitAnswer(ctx)
	}
	if err != nil {
		return untried("starting a temporary Vault", err)
	}
	return nil
}

func (d *drill) launch(ctx context.Context, t *trial, access sealAccess) error {
	address, err := d.configure(access.stanza)
	if err != nil {
		return err
	}
	t.Client, err = vault.New(address, d.file("ca.crt"), "localhost")
	if err != nil {
		return err
	}
	log, err := os.Create(d.file("log"))
	if err != nil {
		return fmt.Errorf("creating the log file: %w", err)
	}
	defer log.Close()
	command := exec.CommandContext(ctx, d.program, "server", "-config="+d.file("vault.hcl"))
	// Do not inherit the environment, which locates the key store. Vault unpacks an uploaded snapshot in TMPDIR.
	command.Env = []string{"HOME=" + d.dir, "TMPDIR=" + d.dir, "GOMEMLIMIT=" + os.Getenv("GOMEMLIMIT")}
	command.Env = append(command.Env, access.env...)
	// Discard standard output, which may receive audit records.
	command.Stderr = log
	t.ended, err = offline.Start(command, access.proxy)
	return err
}

// configure writes the configuration of a Vault that listens only on loopback, and returns its address.
func (d *drill) configure(seal string) (address string, err error) {
	ca, err := issuer.NewCA("restore drill", 24*time.Hour)
	if err != nil {
		return "", err
	}
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, 24*time.Hour)
	if err != nil {
		return "", err
	}
	api, err := freeAddress()
	if err != nil {
		return "", err
	}
	cluster, err := freeAddress()
	if err != nil {
		return "", err
	}
	if err := os.Mkdir(d.file("data"), 0o700); err != nil {
		return "", fmt.Errorf("creating the data directory: %w", err)
	}
	config := fmt.Appendf(nil, `disable_mlock = true
api_addr      = "https://%[1]s"
cluster_addr  = "https://%[2]s"
listener "tcp" {
  address           = "%[1]s"
  cluster_address   = "%[2]s"
  tls_cert_file     = %[3]q
  tls_key_file      = %[4]q
  http_read_timeout = "24h"
}
storage "raft" {
  path    = %[5]q
  node_id = "drill"
  # Nothing delays its heartbeats: it is alone.
  performance_multiplier = "1"
}
%[6]s`, api, cluster, d.file("tls.crt"), d.file("tls.key"), d.file("data"), seal)
	for name, content := range map[string][]byte{"ca.crt": ca.PEM(), "tls.crt": pair.Cert, "tls.key": pair.Key, "vault.hcl": config} {
		if err := os.WriteFile(d.file(name), content, 0o600); err != nil {
			return "", fmt.Errorf("writing the configuration: %w", err)
		}
	}
	return "https://" + api, nil
}

// freeAddress returns an unused loopback address.
func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("finding a free port: %w", err)
	}
	return l.Addr().String(), l.Close()
}

// awaitAnswer waits until Vault answers.
func (t *trial) awaitAnswer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return t.await(ctx, func(ctx context.Context) (bool, error) {
		_, err := t.SealStatus(ctx)
		return err == nil, err
	})
}

// load waits until the empty Vault is active, and uploads the snapshot. It returns the empty Vault's cluster ID.
func (t *trial) load(ctx context.Context, root []byte, path string) (empty string, err error) {
	if err := t.await(ctx, t.Active); err != nil {
		return "", untried("preparing an empty Vault", err)
	}
	empty, err = t.Cluster(ctx)
	if err != nil {
		return "", untried("preparing an empty Vault", err)
	}
	file, err := os.Open(path)
	if err != nil {
		return "", untried("opening the downloaded snapshot", err)
	}
	defer file.Close()
	if err := t.LoadSnapshot(ctx, root, file); err != nil {
		return "", fmt.Errorf("loading the snapshot into an empty Vault: %w", err)
	}
	return empty, nil
}

// await polls until done or until Vault exits. If ctx ends first, it returns the last failure.
func (t *trial) await(ctx context.Context, done func(context.Context) (bool, error)) error {
	var gone error
	err := vault.Await(ctx, pollEvery, func(ctx context.Context) (bool, error) {
		select {
		case err := <-t.ended:
			gone = fmt.Errorf("Vault stopped: %w", errors.Join(errEnded, err))
			return true, nil
		default:
			return done(ctx)
		}
	})
	return cmp.Or(gone, err)
}

var errEnded = errors.New("the process exited")

func (d *drill) file(name string) string { return filepath.Join(d.dir, name) }
