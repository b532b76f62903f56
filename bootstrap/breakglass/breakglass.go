// Package breakglass implements "bootstrap break-glass", which generates a root token from the unseal keys in the
// key store and stores it there.
// Not intended for use outside vaultproof.
//
// It runs in the sidecar's container of the active Vault, with the sidecar's own
// environment:
//
//	kubectl exec -n NAMESPACE POD -c bootstrap -- /usr/local/bin/bootstrap break-glass
//
// The root token is stored and read back before use, and no secret is printed. An operator with access to the secret
// uses the token and then revokes it with -revoke. Otherwise the sidecar revokes it at its next check, after making
// any repairs that require a root token.
//
// Up to Vault 1.21 the unseal keys are sufficient. From 2.0 on, starting root generation also requires a token: the
// handover token in the key store (valid for a month without renewal), an older version of it (after a restore), or
// the admin token in -admin-token-file, which may be /dev/stdin:
//
//	kubectl exec -i -n NAMESPACE POD -c bootstrap -- /usr/local/bin/bootstrap break-glass -admin-token-file /dev/stdin < token
//
// If the pod cannot read the recovery keys, the operator passes them in -keys-file in the same way.
package breakglass

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/url"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/connect"
	"github.com/vaultproof/vaultproof/bootstrap/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/provision"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
	"github.com/vaultproof/vaultproof/pkg/ceremony"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/secretfile"
)

// timeout bounds the whole command.
const timeout = 2 * time.Minute

// config is the command line.
type config struct {
	connect.Options
	shares     int
	adminToken string // file
	keysFile   string
	revoke     bool
}

// Main generates a root token, or revokes it with -revoke. It accepts the sidecar's flags and variables that locate
// Vault and the key store, and logs one line.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	c, err := parse(args, env)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	own, err := c.Vault()
	if err != nil {
		return err
	}
	store, err := c.Custody(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	ring := &keys.Ring{Store: store, Prefix: c.Prefix, Shares: c.shares}
	b := &breakGlass{vault: own, store: store, ring: ring, adminToken: c.adminToken, log: log,
		root: &provision.RootToken{Vault: own, Custody: store, Secret: ring.Root(), Log: log}}
	if c.revoke {
		return b.revoke(ctx)
	}
	if c.keysFile != "" {
		b.given, err = secretfile.ReadKeys("--keys-file", c.keysFile)
		if err != nil {
			return err
		}
		defer b.given.wipe()
	}
	return b.make(ctx)
}

func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap break-glass", flag.ContinueOnError)
	c.Flags(fs)
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys")
	fs.StringVar(&c.adminToken, "admin-token-file", "", "file with a token that can update sys/generate-root/*, as Vault 2.0 and later require; defaults to the handover token in the key store")
	fs.StringVar(&c.keysFile, "keys-file", "",
		"file with the unseal keys or recovery keys, such as /dev/stdin; defaults to the keys in the key store")
	fs.BoolVar(&c.revoke, "revoke", false, "revoke the root token in the key store and destroy its secret version")
	failpoint.Flags(fs)
	if err := connect.Parse(fs, args, env); err != nil {
		return c, err
	}
	if c.shares < 1 {
		return c, fmt.Errorf("invalid number of unseal keys %d: --shares must match the sidecar's", c.shares)
	}
	if c.keysFile != "" && c.keysFile == c.adminToken {
		return c, errors.New("--keys-file and --admin-token-file must be different files")
	}
	return c, c.Check()
}

type breakGlass struct {
	vault      *vault.Client
	store      *custody.Client // the same as ring's
	ring       *keys.Ring
	root       *provision.RootToken
	adminToken string
	given      givenKeys // nil without --keys-file
	log        *slog.Logger
}

func (b *breakGlass) make(ctx context.Context) error {
	if err := b.active(ctx); err != nil {
		return err
	}
	// This also verifies that the key store responds before there is a token to store.
	version, err := b.root.Alive(ctx)
	if err != nil {
		return err
	}
	if version != "" {
		b.logToken("the key store already contains a valid root token", version)
		return nil
	}
	admin, err := b.token(ctx)
	if err != nil {
		return err
	}
	defer clear(admin)
	client, err := b.vault.As(nil)
	if err != nil {
		return err
	}
	// Ignore cancellation from here on: a root token that was not stored could never be revoked. Also ignore a closed
	// `kubectl exec` connection, because logging to it would kill this process.
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	root, err := b.begin(ctx, client, admin)
	if err != nil {
		return err
	}
	defer clear(root)
	failpoint.Hit("after-ceremony")
	version, err = b.keep(ctx, root)
	if err != nil {
		return err
	}
	b.logToken("generated a root token from the unseal keys and stored it", version)
	return nil
}

// keep stores the root token, or revokes it if that fails.
func (b *breakGlass) keep(ctx context.Context, root []byte) (version string, err error) {
	err = b.ring.Put(ctx, b.ring.Root(), root)
	if err == nil {
		version, err = b.root.Alive(ctx)
		if err == nil && version == "" {
			err = errors.New("the token read back from the key store is not valid")
		}
	}
	if err == nil {
		return version, nil
	}
	err = fmt.Errorf("cannot store the new root token, so it is being revoked: %w", err)
	client, asErr := b.vault.As(root)
	if asErr != nil {
		return "", errors.Join(err, asErr)
	}
	return "", errors.Join(err, ceremony.Revoke(ctx, client))
}

func (b *breakGlass) revoke(ctx context.Context) error {
	if err := b.root.Retire(ctx); err != nil {
		return err
	}
	b.log.Info("no root token remains in the key store", "secret", b.ring.Root())
	return nil
}

func (b *breakGlass) logToken(what, version string) {
	b.log.Info(what, "secret", b.ring.Root(), "version", version,
		"next", "read the token from the key store; when you are done, run this command with --revoke, or the sidecar revokes the token at its next check")
}

// active verifies that the local Vault is active. A standby would forward the unseal keys to another pod.
func (b *breakGlass) active(ctx context.Context) error {
	leader, err := b.vault.Leader(ctx)
	if err != nil {
		return fmt.Errorf("generating a root token requires an unsealed, active Vault: %w", err)
	}
	if leader.Self {
		return nil
	}
	if leader.Address == "" {
		return errors.New("this pod's Vault is not active and reports no leader: wait until a leader is elected, then run this command in the active pod")
	}
	return fmt.Errorf("this pod's Vault is a standby: run this command in the active pod: %s", provision.Command(podOf(leader.Address)))
}

// podOf returns the pod name in address, and the namespace if the host has the form POD.SERVICE.NAMESPACE.svc.
func podOf(address string) (namespace, pod string) {
	u, err := url.Parse(address)
	if err != nil {
		return "", ""
	}
	labels := strings.Split(u.Hostname(), ".")
	if len(labels) > 3 && labels[3] == "svc" {
		namespace = labels[2]
	}
	return namespace, labels[0]
}

// token returns the token used to start root generation, or nil if there is none.
func (b *breakGlass) token(ctx context.Context) ([]byte, error) {
	if b.adminToken == "" {
		token, err := b.ring.Get(ctx, b.ring.Handover())
		if errors.Is(err, custody.ErrNotFound) {
			return nil, nil
		}
		return token, err
	}
	return secretfile.ReadToken("--admin-token-file", b.adminToken)
}
