package handover

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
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
		active, stopping bool
		handover         control.Handover
		election, wanted time.Duration
	}{
		"a handover":                       {true, true, control.HandoverBegun, 310 * time.Millisecond, 325*time.Millisecond + replicationDelay},
		"a handover without a successor":   {true, true, control.HandoverBegun, never, holdTimeout},
		"a lost lease":                     {true, false, control.NoHandover, never, 0},
		"a standby that stops":             {false, true, control.HandoverBegun, never, 0},
		"SIGTERM after a handover failure": {true, true, control.HandoverDone, never, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := control.Dir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				_, err := dir.SetRole(c.active)
				if c.stopping {
					supervisortest.BeginStop(t, dir)
				}
				testutil.Must(t, errors.Join(err, dir.SetHandover(c.handover, nil)))
				successor := &standIn{}
				elected := time.AfterFunc(c.election, func() {
					successor.mu.Lock()
					defer successor.mu.Unlock()
					successor.active = true
				})
				defer elected.Stop()
				role := Role{Control: dir, Peers: []Vault{silentPeer{}, successor}, Log: slog.New(slog.DiscardHandler)}
				began := time.Now()
				role.Announced(t.Context(), false)
				if held := time.Since(began); held != c.wanted {
					t.Errorf("held for %s, want %s", held, c.wanted)
				}
			})
		})
	}
}

func TestRoleIsRecordedForTheSupervisor(t *testing.T) {
	role := Role{Control: control.Dir(t.TempDir()), Log: slog.New(slog.DiscardHandler)}
	for i, step := range []struct{ active, former bool }{{false, false}, {true, false}, {false, true}, {false, true}} {
		role.Announced(t.Context(), step.active)
		if role.Control.Loading() != step.active {
			t.Errorf("after announcement %d, Loading is %t", i, !step.active)
		}
		role.Control.Loaded()
		process := role.Control.State().Process
		if process.ActiveSince.IsZero() == step.active || process.SteppedDown.IsZero() == step.former {
			t.Errorf("after announcement %d the state is %+v, want %+v", i, process, step)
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
		dir := control.Dir(t.TempDir())
		synctest.Test(t, func(t *testing.T) {
			_, err := dir.SetRole(true)
			testutil.Must(t, err)
			supervisortest.BeginStop(t, dir)
			peer := scriptedPeer{start: time.Now(), states: states}
			role := Role{Control: dir, Peers: []Vault{silentPeer{}, peer}, Log: slog.New(slog.DiscardHandler)}
			role.Announced(t.Context(), false)
			if held := time.Since(peer.start).Round(time.Second); held != want {
				t.Errorf("%s: held for %s, want %s", states, held, want)
			}
		})
	}
}

func TestVaultsHookOutlastsTheHandover(t *testing.T) {
	if control.HandoverLimit <= Budget+Settle {
		t.Errorf("Vault's hook waits for %s, but a handover can take %s", control.HandoverLimit, Budget+Settle)
	}
}
