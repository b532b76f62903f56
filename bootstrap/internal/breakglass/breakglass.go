// Package breakglass implements "bootstrap break-glass", which generates a root token from the unseal keys in the
// key store and stores it there.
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
//
// It refuses while an audit device has log_raw, which would log the keys.
//
// In a copy, the secrets belong to the original. The command changes none of them there, and prints the token instead.
package breakglass

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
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
	allowRaw   bool
	control    control.Dir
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
	root := &provision.RootToken{Vault: own, Ring: ring, Log: log}
	client, _ := kube.New(kube.FromEnv(c.LastGood.Copy(kube.DefaultTokenFile), env)) // without it, only --copy applies
	user := c.User(ring, "", client)
	history, _ := user.Read(ctx, nil) // an unreadable claim must not prevent a root token
	readOnly := user.Standing(history).Err()
	if c.revoke && readOnly != nil {
		return fmt.Errorf("%w: revoke its root token with `vault token revoke -self`", readOnly)
	}
	if c.revoke {
		err := root.Retire(ctx)
		if err == nil {
			log.Info("no root token remains in the key store", "secret", ring.Root())
		}
		return err
	}
	err = requireActive(ctx, own)
	if err != nil {
		return err
	}
	if readOnly != nil {
		// Only the token goes to standard output.
		_, err = c.generate(ctx, &Generator{Vault: own, Store: store, Ring: ring, PrintTo: os.Stdout, Log: slog.Default()})
		return err
	}
	// This also verifies that the key store responds before there is a token to store.
	version, err := root.Alive(ctx)
	what := "the key store already contains a valid root token"
	if err == nil && version == "" {
		what = "generated a root token from the unseal keys and stored it"
		version, err = c.generate(ctx, &Generator{Vault: own, Store: store, Ring: ring, Log: log})
	}
	if err != nil {
		return err
	}
	log.Info(what, "secret", ring.Root(), "version", version,
		"next", "read the token from the key store; when you are done, run this command with --revoke, or the sidecar revokes the token at its next check")
	return nil
}

// generate returns the version of a new root token.
func (c config) generate(ctx context.Context, g *Generator) (version string, err error) {
	if c.adminToken != "" {
		g.Token, err = secretfile.ReadToken("--admin-token-file", c.adminToken)
		if err != nil {
			return "", err
		}
		defer clear(g.Token)
	}
	var candidates seal.Keys
	var unread error
	if c.keysFile == "" {
		candidates, unread = g.Ring.AllShares(ctx)
	} else {
		candidates, err = secretfile.ReadKeys("--keys-file", c.keysFile)
	}
	if err != nil {
		return "", err
	}
	defer candidates.Wipe()
	// Logging to a closed `kubectl exec` connection would kill this process.
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP)
	var root Root
	err = c.refuseRawDevices(ctx, candidates)
	if err == nil {
		root, err = g.Generate(ctx, candidates)
	}
	clear(root.Token)
	if errors.Is(err, ceremony.ErrShares) && unread != nil {
		err = fmt.Errorf("%w: %w; if this pod's access to the keys was revoked, pass them in --keys-file", err, unread)
	}
	return root.Version, err
}

func (c config) refuseRawDevices(ctx context.Context, candidates seal.Keys) error {
	if c.allowRaw {
		return nil
	}
	key, release, err := c.Seal(ctx)
	if err != nil {
		return err
	}
	defer release()
	return RefuseRawDevices(ctx, c.control, key, candidates)
}

func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap break-glass", flag.ContinueOnError)
	c.Flags(fs)
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys")
	fs.StringVar(&c.adminToken, "admin-token-file", "", "file with a token that can update sys/generate-root/*, as Vault 2.0 and later require; defaults to the handover token in the key store")
	fs.StringVar(&c.keysFile, "keys-file", "",
		"file with one unseal key or recovery key per line, such as /dev/stdin; defaults to the keys in the key store")
	fs.BoolVar(&c.revoke, "revoke", false, "revoke the root token in the key store and destroy its secret version")
	fs.BoolVar(&c.allowRaw, "allow-log-raw", false,
		"send the keys to Vault even if an audit device with log_raw would log them in plaintext; rotate them afterward")
	c.control.Flag(fs)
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

// requireActive verifies that the local Vault is active. A standby would forward the unseal keys to another pod.
func requireActive(ctx context.Context, own *vault.Client) error {
	leader, err := own.Leader(ctx)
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
