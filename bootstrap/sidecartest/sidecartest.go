// Package sidecartest runs the sidecar's code against a real Vault, for the tests of other trees.
package sidecartest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Pod is the sidecar of pod vault-0.
type Pod struct{ *vault.Client }

// Connect returns the sidecar of the Vault at an address. ca is the path of its CA certificate.
func Connect(t testing.TB, address, ca string) Pod {
	t.Helper()
	client, err := vault.New(address, ca, "localhost")
	testutil.Must(t, err)
	return Pod{client}
}

// Provision runs the state machine until Vault is unsealed and provisioned.
func (p Pod) Provision(t testing.TB, ring *keys.Ring, holder string) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	hcl, err := policies.Load("")
	testutil.Must(t, err)
	actor := sidecar.New(sidecar.Options{
		Pod: "vault-0", Holder: holder, Shares: 5, Threshold: 3, Vault: p.Client, Ring: ring, Log: log,
		Provisioner: &provision.Provisioner{
			Vault: p.Client, Ring: ring, Policies: hcl, Period: time.Hour,
			Snapshots: true, Holder: holder, Log: log,
		},
	})
	defer actor.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var last machine.Turn
	note := func(turn machine.Turn) {
		last = turn
		if turn.Facts.Provisioned {
			cancel()
		}
	}
	machine.Run(ctx, actor, time.Second, note, note)
	if !last.Facts.Provisioned {
		t.Fatalf("Vault is not provisioned: %s", last.Decision.Text)
	}
}

// Restore runs the restore command with these variables, and returns its log.
func Restore(t testing.TB, env map[string]string, args ...string) string {
	t.Helper()
	lookup := func(name string) (string, bool) { return env[name], env[name] != "" }
	var log testutil.Buffer
	testutil.Must(t, restore.Main(t.Context(), args, lookup, slog.New(slog.NewTextHandler(&log, nil))))
	return log.String()
}
