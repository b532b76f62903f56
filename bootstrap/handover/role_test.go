package handover

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

// silentPeer never responds.
type silentPeer struct{ Vault }

func (silentPeer) Leader(ctx context.Context) (vault.Leader, error) {
	<-ctx.Done()
	return vault.Leader{}, ctx.Err()
}

func TestOnlyAPlannedStepDownIsHeldUntilAPeerIsActive(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		files            []string
		election, wanted time.Duration
	}{
		"a handover":                       {[]string{"active", "stopping"}, 310 * time.Millisecond, 325*time.Millisecond + replicationDelay},
		"a handover without a successor":   {[]string{"active", "stopping"}, never, holdTimeout},
		"a lost lease":                     {[]string{"active"}, never, 0},
		"a standby that stops":             {[]string{"stopping"}, never, 0},
		"SIGTERM after a handover failure": {[]string{"active", "stopping", "done"}, never, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				files := Files{Done: filepath.Join(dir, "done")}
				for _, file := range c.files {
					err := files.touch(filepath.Join(dir, file))
					if err != nil {
						t.Fatal(err)
					}
				}
				successor := &standIn{}
				elected := time.AfterFunc(c.election, func() {
					successor.mu.Lock()
					defer successor.mu.Unlock()
					successor.active = true
				})
				defer elected.Stop()
				role := Role{Files: files, Peers: []Vault{silentPeer{}, successor}, Log: slog.New(slog.DiscardHandler)}
				began := time.Now()
				role.Announced(t.Context(), false)
				if held := time.Since(began); held != c.wanted {
					t.Errorf("held for %s, want %s", held, c.wanted)
				}
			})
		})
	}
}

func TestRoleIsRecordedForVaultsScript(t *testing.T) {
	dir := t.TempDir()
	role := Role{Files: Files{Done: filepath.Join(dir, "done")}, Log: slog.New(slog.DiscardHandler)}
	for i, step := range []struct {
		active bool
		want   string
	}{{false, ""}, {true, "active"}, {false, "former"}, {false, "former"}} {
		role.Announced(t.Context(), step.active)
		if role.Files.Loading() != step.active {
			t.Errorf("after announcement %d, Loading is %t", i, !step.active)
		}
		role.Files.Loaded()
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, entry := range entries {
			got += entry.Name()
		}
		if got != step.want {
			t.Errorf("after announcement %d the directory has %q, want %q", i, got, step.want)
		}
	}
}

// scriptedPeer has one state for each second: loading (l), active (a), active for only 100 ms (b) or standby (s). The
// last one remains.
type scriptedPeer struct {
	Vault
	start  time.Time
	states string
}

func (p scriptedPeer) Certificate(context.Context) (*x509.Certificate, error) { return nil, nil }

func (p scriptedPeer) Leader(ctx context.Context) (vault.Leader, error) {
	for ; ctx.Err() == nil; delay.Sleep(ctx, 10*time.Millisecond) {
		elapsed := time.Since(p.start)
		state := p.states[min(int(elapsed.Seconds()), len(p.states)-1)]
		if state != 'l' {
			return vault.Leader{Self: state == 'a' || state == 'b' && elapsed%time.Second < 100*time.Millisecond}, nil
		}
	}
	return vault.Leader{}, ctx.Err()
}

func TestStepDownIsHeldWhileASuccessorLoads(t *testing.T) {
	for states, want := range map[string]time.Duration{
		"sllllllllllla":    12 * time.Second,
		"llllllbsslllllla": 15 * time.Second,
		"llls":             2*time.Second + holdTimeout,
		"l":                Budget,
	} {
		files := Files{Done: filepath.Join(t.TempDir(), "done")}
		if err := errors.Join(files.touch(files.active()), files.touch(files.stopping())); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			peer := scriptedPeer{start: time.Now(), states: states}
			role := Role{Files: files, Peers: []Vault{silentPeer{}, peer}, Log: slog.New(slog.DiscardHandler)}
			role.Announced(t.Context(), false)
			if held := time.Since(peer.start).Round(time.Second); held != want {
				t.Errorf("%s: held for %s, want %s", states, held, want)
			}
		})
	}
}
