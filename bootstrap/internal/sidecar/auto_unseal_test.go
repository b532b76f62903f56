package sidecar

import (
	"context"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// fakeSeal is a key and a container that count restarts.
type fakeSeal struct {
	SealKey
	Container
	keyErr   error
	restarts int
}

func (f *fakeSeal) Check(context.Context) error                { return f.keyErr }
func (f *fakeSeal) Disabled(context.Context) ([]string, error) { return nil, nil }
func (f *fakeSeal) Restart() error                             { f.restarts++; return nil }

func TestWhenASealedVaultIsRestarted(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		wasUnsealed bool
		startedAt   time.Time
		sealedFor   time.Duration
		keyErr      error
		want        int
	}{
		"sealed on request":          {wasUnsealed: true, want: 1},
		"it could not start again":   {wasUnsealed: true, keyErr: custody.ErrUnavailable},
		"joining for an hour":        {startedAt: now.Add(-time.Hour), sealedFor: time.Hour},
		"started by another process": {sealedFor: time.Second},
		"sealed without an observer": {sealedFor: restartUnobserved, want: 1},
	} {
		seal := &fakeSeal{keyErr: c.keyErr}
		method := &autoUnseal{startedAt: c.startedAt, Key: seal, Container: seal, Sidecar: &Sidecar{
			now: func() time.Time { return now }, answeredAt: now.Add(-c.sealedFor),
			facts: machine.Facts{Answers: true, WasUnsealed: c.wasUnsealed},
		}}
		for range 3 { // one signal is enough
			_ = method.unseal(t.Context())
		}
		if seal.restarts != c.want {
			t.Errorf("%s: %d restarts, want %d", name, seal.restarts, c.want)
		}
	}
}

// idleRole is a Vault that is not changing its role.
type idleRole struct{ RoleChange }

func (idleRole) Loading() bool    { return false }
func (idleRole) InProgress() bool { return false }

func TestVaultWithAutoUnsealMayLoadASnapshotForLong(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, loading := range []bool{true, false} {
		s := &Sidecar{
			now: func() time.Time { return now }, blockedSince: now.Add(-blockedFor),
			facts: machine.Facts{AutoUnseal: true, Loaded: loading},
		}
		s.watchBlocked(context.DeadlineExceeded, idleRole{})
		if s.facts.Deadlocked == loading {
			t.Errorf("loading a snapshot: %t, but deadlocked: %t", loading, s.facts.Deadlocked)
		}
	}
}
