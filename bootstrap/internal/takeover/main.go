package takeover

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/keycheck"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// Flag registers the flag that names the Vaults to supersede.
func Flag(fs *flag.FlagSet, named *string) {
	fs.StringVar(named, "supersede", "", "comma-separated Vaults with the same keys that this one replaces, and that must stop, "+
		"each as NAMESPACE@CLUSTER, or as the last part of its snapshots' names")
}

type config struct {
	connect.Options
	control                           control.Dir
	named, pod, storageDir, kubeToken string
	shares                            int
}

// Main makes this pod's Vault the only one that serves. It accepts the sidecar's flags and variables.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	c, err := parse(args, env)
	if err != nil {
		return err
	}
	client, err := kube.New(kube.FromEnv(c.kubeToken, env))
	if err != nil {
		return fmt.Errorf("identifying this deployment: %w", err)
	}
	dir, err := storage.Open(c.storageDir)
	if err != nil {
		return err
	}
	store, err := c.Custody(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	user := c.User(&keys.Ring{Store: store, Prefix: c.Prefix, Shares: c.shares}, c.pod, client)
	err = c.requireServable(ctx, user.Ring, log)
	if err != nil {
		return err
	}
	request := keys.Request{At: time.Now(), Named: connect.List(c.named)}
	claim := ReadClaim(ctx, user.Ring, request.Named)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = Begin(user, claim, dir, request)
	if err != nil {
		return err
	}
	deferred, err := FinishOrDefer(ctx, user, claim, dir, log)
	switch {
	case deferred:
		log.Warn("until then, only this pod knows of the take-over: run this command in each pod that stays sealed")
	case err == nil:
		log.Info("this is the only Vault that may serve from these keys; its sidecars unseal it automatically")
	}
	return err
}

func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap take-over", flag.ContinueOnError)
	c.Flags(fs)
	c.control.Flag(fs)
	Flag(fs, &c.named)
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys in the key store")
	fs.StringVar(&c.pod, "pod-name", "", "name of this pod")
	fs.StringVar(&c.storageDir, "storage-dir", "", "the sidecar's directory on Vault's data volume")
	fs.StringVar(&c.kubeToken, "kube-token-file", kube.DefaultTokenFile,
		"file with the Kubernetes API token, in the same directory as ca.crt and namespace")
	err := connect.Parse(fs, args, env)
	if err != nil {
		return c, err
	}
	if c.Copy {
		return c, errors.New("a copy cannot replace another Vault: first run `vaultproof deploy --source-stopped`")
	}
	return c, c.Check()
}

// requireServable rejects a Vault that could not serve in place of the one that it stops.
func (c config) requireServable(ctx context.Context, ring *keys.Ring, log *slog.Logger) error {
	own, err := c.Vault()
	if err != nil {
		return err
	}
	status, err := own.SealStatus(ctx)
	if err == nil && !status.Sealed {
		return nil
	}
	entries, err := c.control.KeyEntries(ctx)
	if err != nil {
		return fmt.Errorf("no Vault was superseded: %w", err)
	}
	if entries.Term() == 0 {
		return errors.New("this Vault is empty, so it cannot replace another one: restore a snapshot instead")
	}
	key, release, err := c.Seal(ctx)
	if err != nil {
		return err
	}
	defer release()
	err = keycheck.Verifier{Ring: ring, KMS: key, Log: log}.Opens(ctx, entries)
	if err != nil && !errors.Is(err, barrier.ErrTorn) { // the sidecars repair that once this Vault may serve
		return fmt.Errorf("no Vault was superseded, because this one might not unseal: %w", err)
	}
	return nil
}
