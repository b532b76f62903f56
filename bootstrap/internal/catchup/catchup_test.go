package catchup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// fakeVault returns a fixed response.
type fakeVault struct {
	leader vault.Leader
	err    error
}

func (s *fakeVault) Leader(context.Context) (vault.Leader, error) { return s.leader, s.err }

func gate(own *fakeVault, peers ...*fakeVault) *Gate {
	g := &Gate{Own: own, Log: slog.New(slog.NewTextHandler(io.Discard, nil))}
	for _, p := range peers {
		g.Peers = append(g.Peers, p)
	}
	return g
}

func active(index uint64) *fakeVault {
	return &fakeVault{leader: vault.Leader{Self: true, Applied: index}}
}
func standby(index uint64) *fakeVault {
	return &fakeVault{leader: vault.Leader{Address: "https://vault-0:8200", Applied: index}}
}

func TestBehind(t *testing.T) {
	broken := &fakeVault{err: errors.New("connection refused")}
	for name, c := range map[string]struct {
		own   *fakeVault
		peers []*fakeVault
		want  string // substring of the error; empty for none
	}{
		"the active itself":                {active(7), []*fakeVault{standby(7), broken}, ""},
		"a standby with all data":          {standby(100), []*fakeVault{broken, active(100)}, ""},
		"a standby that is further by now": {standby(120), []*fakeVault{active(100)}, ""},
		"a standby that lags":              {standby(55), []*fakeVault{active(100), standby(99)}, "up to index 55 and must reach 100"},
		"no active Vault":                  {standby(100), []*fakeVault{standby(100), broken}, "no Vault pod reports itself as active"},
		"the local Vault is unreachable":   {broken, []*fakeVault{active(100)}, "connection refused"},
		"one without others":               {standby(100), nil, ""},
	} {
		g := gate(c.own, c.peers...)
		g.Resume(Progress{Since: time.Now().Add(-pause)})
		err := g.Behind(t.Context())
		testutil.WantError(t, name, err, c.want)
	}
}

// Without writes, a standby is up to date before the Raft leader contacts it again.
func TestWaitsForLeaderContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := standby(100)
		g := gate(own, active(100))
		if g.Behind(t.Context()) == nil {
			t.Fatal("ready, although the leader may not contact it for ten seconds")
		}
		time.Sleep(time.Second)
		g.Resume(g.Progress()) // simulates a process restart
		own.leader.Applied = 101
		if err := g.Behind(t.Context()); err != nil {
			t.Errorf("%v, want it ready as soon as the leader has spoken", err)
		}
		g.Shut()
		for range 11 {
			if g.Behind(t.Context()) == nil {
				t.Fatal("ready before the longest pause of the leader is over")
			}
			time.Sleep(pause / 11)
		}
		if err := g.Behind(t.Context()); err != nil {
			t.Errorf("%v, want it ready after the longest pause of the leader", err)
		}
	})
}

// Writes after the unseal do not move the goal. Otherwise a standby under load would never become ready.
func TestGoalIsFixed(t *testing.T) {
	own, other := standby(55), active(100)
	g := gate(own, other)
	if g.Behind(t.Context()) == nil {
		t.Fatal("a standby that lacks 45 entries has caught up")
	}
	own.leader.Applied, other.leader.Applied = 101, 900
	if err := g.Behind(t.Context()); err != nil {
		t.Errorf("%v, want that it has caught up with what there was", err)
	}
	own.leader.Applied = 3
	if err := g.Behind(t.Context()); err != nil {
		t.Errorf("%v, want a gate that is open to stay so", err)
	}
	g.Shut()
	if g.Behind(t.Context()) == nil {
		t.Error("a Vault that was sealed need not catch up")
	}
}

// A pod known to lag stays unready indefinitely, or the next pod would be stopped. The absence of an active Vault
// must not keep all pods unready.
func TestTimeoutAppliesOnlyWithoutLeader(t *testing.T) {
	for name, c := range map[string]struct {
		other *fakeVault
		opens bool
	}{"lacks data": {active(100), false}, "no active Vault": {standby(55), true}} {
		synctest.Test(t, func(t *testing.T) {
			g := gate(standby(55), c.other)
			for range 30 {
				if g.Behind(t.Context()) == nil {
					t.Fatalf("%s: ready at once", name)
				}
				time.Sleep(leaderWait / 30)
			}
			time.Sleep(time.Second)
			if err := g.Behind(t.Context()); (err == nil) != c.opens {
				t.Errorf("%s: after %s: %v, want it to count as ready: %t", name, leaderWait, err, c.opens)
			}
		})
	}
}

func TestAStandbyWithADefectMustCatchUpAgain(t *testing.T) {
	own, other := standby(100), active(100)
	g := gate(own, other)
	g.Examined = true
	want := func(text string) { testutil.WantError(t, text, g.Behind(t.Context()), text) }
	want("has not examined")
	own.leader.Applied = 101
	g.SetDefect("")
	want("")

	g.SetDefect("a slow disk")
	want("a slow disk")
	own.leader.Applied, other.leader.Applied = 150, 200
	g.SetDefect("")
	want("must reach 200")

	g.SetDefect("a slow disk")
	own.leader.Self = true
	want("") // an active pod stays in the Service
}

func TestAStandbyTrailsOnlyIfItLacksEarlierEntries(t *testing.T) {
	other := active(100)
	g := gate(standby(0), other)
	for _, step := range []struct {
		stored, leader uint64
		want           bool
	}{{90, 100, false}, {100, 200, false}, {199, 200, true}} {
		other.leader.Applied = step.leader
		if g.Trails(t.Context(), vault.Leader{Stored: step.stored}) != step.want {
			t.Errorf("%+v: got the opposite", step)
		}
	}
}
