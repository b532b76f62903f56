package sidecar

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

// Without pre-vote, the early election of a restarted standby would make the leader step down.
func TestReloadsAfterUnsealOnlyWithPreVote(t *testing.T) {
	for version, want := range map[string]int{"": 0, "1.17.6": 0, "1.18.0": 1, "1.21.4+ent": 1, "2.0.1": 1} {
		t.Run(version, func(t *testing.T) {
			b := newBench(t, "vault-0", 0)
			b.vault.version = version
			reloads := 0
			b.options.Reload = func() error {
				reloads++
				return errors.New("the script is not running") // must not affect the unseal
			}
			b.until("unsealed", func(_ *Sidecar, turn machine.Turn) bool {
				return turn.Facts.Initialised && !turn.Facts.Sealed
			})
			if reloads != want {
				t.Errorf("the sidecar requested %d reloads, want %d", reloads, want)
			}
		})
	}
}

func TestOnlyAFormerStandbyIsReloaded(t *testing.T) {
	for active, want := range map[bool]int{false: 2, true: 1} {
		b := newBench(t, "vault-0", 0)
		b.vault.version, b.vault.active = "2.0.1", active
		reloads := 0
		b.options.Reload = func() error { reloads++; return nil }
		resealed := false
		b.until("unsealed again", func(_ *Sidecar, turn machine.Turn) bool {
			if turn.Facts.Role == machine.Unknown {
				return false
			}
			if resealed {
				return true
			}
			b.vault.seals()
			resealed = true
			return false
		})
		if reloads != want {
			t.Errorf("active before the seal: %t; the sidecar requested %d reloads, want %d", active, reloads, want)
		}
	}
}
