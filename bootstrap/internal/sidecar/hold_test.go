package sidecar

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

func held(reason string) map[string]string { return map[string]string{machine.HoldAnnotation: reason} }

// sealedBench is a sealed Vault with all its keys in the key store.
func sealedBench(t *testing.T) *bench {
	b := newBench(t, "vault-1", 1)
	b.vault.initialised = true
	keep(b, 5)
	b.options.Self = b.pod
	return b
}

func TestHold(t *testing.T) {
	t.Parallel()
	t.Run("set, then ended", func(t *testing.T) {
		b := sealedBench(t)
		b.pod.hold = held("incident 7")
		n := 0
		b.until("open after the hold", func(s *Sidecar, turn machine.Turn) bool {
			if turn.Decision.Name == "sealed-held" {
				if n++; n == 3 {
					if turn.Facts.Hold != "incident 7" || s.Ready() {
						t.Errorf("reason %q, ready %t", turn.Facts.Hold, s.Ready())
					}
					b.pod.set(func(p *fakePod) { p.hold = nil })
				}
			}
			return row("open-standby")(s, turn)
		})
		if n < 3 {
			t.Errorf("it was held for %d turns", n)
		}
	})
	t.Run("set just before a seal", func(t *testing.T) {
		b := sealedBench(t)
		b.vault.sealed = false
		// Without idle connections, the fake clock stops during each request to Vault and runs between requests.
		var err error
		b.options.Vault, err = b.options.Vault.Fresh()
		must(t, err)
		synctest.Test(t, func(t *testing.T) {
			b.t = t
			sealed := false
			b.until("held", func(s *Sidecar, turn machine.Turn) bool {
				if row("open-standby")(s, turn) && !sealed {
					synctest.Wait() // the poll that has just started must not see the hold
					sealed = true
					b.pod.set(func(p *fakePod) { p.hold = held("maintenance") })
					b.vault.seals()
				}
				if sealed && turn.Decision.Step == machine.Unseal {
					t.Fatal("it was unsealed although the hold was there before the seal")
				}
				return row("sealed-held")(s, turn)
			})
		})
	})
	t.Run("the API server fails, and nothing is known", func(t *testing.T) {
		b := sealedBench(t)
		b.pod.err = errors.New("down")
		b.until("open", row("open-standby"))
	})
	t.Run("the API server hangs, and nothing is known", func(t *testing.T) {
		b := sealedBench(t)
		b.pod.hangs = make(chan struct{})
		defer close(b.pod.hangs)
		b.until("open", row("open-standby"))
	})
	t.Run("the API server fails after a hold was seen", func(t *testing.T) {
		b := sealedBench(t)
		b.pod.hold = held("incident 7")
		failed := time.Time{}
		b.until("held on", func(s *Sidecar, turn machine.Turn) bool {
			if row("sealed-held")(s, turn) && failed.IsZero() {
				failed = time.Now()
				b.pod.set(func(p *fakePod) { p.hold, p.err = nil, errors.New("down") })
			}
			if turn.Decision.Step == machine.Unseal {
				t.Fatal("the hold was forgotten when the API server became unreachable")
			}
			return !failed.IsZero() && time.Since(failed) > 3*holdEvery
		})
	})
	t.Run("the API server fails, and the previous process saw a hold", func(t *testing.T) {
		b := sealedBench(t)
		b.pod.err = errors.New("down")
		b.options.Resume = Resume{Held: true, Hold: "incident 7"}
		b.until("held", func(s *Sidecar, turn machine.Turn) bool {
			if turn.Decision.Step == machine.Unseal {
				t.Fatal("the hold was forgotten when the process re-executed itself")
			}
			return row("sealed-held")(s, turn) && turn.Facts.Hold == "incident 7" && s.Resume().Held
		})
	})
	t.Run("the container restarts after a hold was seen, and the API server is down", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "hold")
		b := sealedBench(t)
		b.options.HoldFile = file
		b.pod.hold = held("incident 7")
		b.until("held", row("sealed-held"))
		b.pod.set(func(p *fakePod) { p.hold, p.err = nil, errors.New("down") })
		b.until("held after the restart", func(s *Sidecar, turn machine.Turn) bool {
			if turn.Decision.Step == machine.Unseal {
				t.Fatal("the hold was forgotten when the container restarted")
			}
			return row("sealed-held")(s, turn) && turn.Facts.Hold == "incident 7"
		})
		b.pod.set(func(p *fakePod) { p.err = nil })
		b.until("open after the hold", row("open-standby"))
		if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a hold that has ended is still stored: %v", err)
		}
	})
	t.Run("without Kubernetes", func(t *testing.T) {
		b := sealedBench(t)
		b.options.Self = nil
		b.until("open", row("open-standby"))
	})
}

func TestHoldWaitsForASlowAPIServer(t *testing.T) {
	for name, c := range map[string]struct {
		wasUnsealed, held bool
		delay, wait       time.Duration
	}{
		"a new Vault, and a short delay": {held: true, delay: holdWait / 2, wait: holdWait / 2},
		"a new Vault, and no response":   {delay: time.Hour, wait: holdWait},
		"an operator sealed Vault":       {wasUnsealed: true, held: true, delay: 3 * holdWait, wait: 3 * holdWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			slow := make(chan struct{})
			time.AfterFunc(c.delay, func() { close(slow) })
			defer func() { <-slow }()
			s := New(Options{Ring: &keys.Ring{}, Self: &fakePod{hold: held("maintenance"), hangs: slow}})
			s.facts.Answers, s.facts.Initialised = true, true
			if c.wasUnsealed {
				s.hold(t.Context(), time.Now())
			}
			s.facts.Sealed = true
			begin := time.Now()
			for range 2 { // only the first call may wait
				s.hold(t.Context(), time.Now())
				if took := time.Since(begin); took != c.wait {
					t.Errorf("%s: waited %s, want %s", name, took, c.wait)
				}
				if s.facts.Held != c.held {
					t.Errorf("%s: held is %t, want %t", name, s.facts.Held, c.held)
				}
			}
		})
	}
}
