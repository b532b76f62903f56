package keycheck

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

func TestMissedKey(t *testing.T) {
	standby := machine.Facts{Role: machine.Standby}
	for name, c := range map[string]struct {
		facts   machine.Facts
		known   uint32
		upgrade time.Duration // for how long the storage had the upgrade key
		missed  bool
	}{
		"unsealed after the rotation":  {facts: standby, known: 2},
		"joined without data":          {facts: standby},
		"present during the rotation":  {facts: standby, known: 1, upgrade: 2 * time.Minute},
		"returned just before the end": {facts: standby, known: 1, upgrade: 5 * time.Second, missed: true},
		"absent":                       {facts: standby, known: 1, missed: true},
		"cannot report its role":       {known: 1, missed: true},
		"active":                       {facts: machine.Facts{Role: machine.Active}, known: 1},
		"sealed":                       {facts: machine.Facts{Sealed: true}, known: 1},
	} {
		g, checker, state, now := NewWithT(t), &Checker{}, control.KeyState{Term: c.known}, time.Now()
		entries := barrier.Entries{barrier.RootKeyCopyPath: {0, 0, 0, 2, 2}, barrier.UpgradePath(1): {1}}
		for passed := time.Duration(0); passed < c.upgrade; passed += time.Second {
			g.Expect(checker.missedKey(c.facts, entries, &state, now.Add(passed))).To(BeZero(), name)
		}
		delete(entries, barrier.UpgradePath(1))
		found := checker.missedKey(c.facts, entries, &state, now.Add(c.upgrade))
		g.Expect(found.why != "").To(Equal(c.missed), name)
	}
}

func TestTurnsAreApart(t *testing.T) {
	g, now := NewWithT(t), time.Now()
	last := map[int]time.Time{}
	for range 300 {
		now = now.Add(100 * time.Millisecond)
		for ordinal := range 3 {
			if !hasTurn(now, ordinal, 3) {
				continue
			}
			last[ordinal] = now
			g.Expect(now.Sub(last[(ordinal+1)%3])).To(BeNumerically(">=", turnLength/2))
			g.Expect(now.Sub(last[(ordinal+2)%3])).To(BeNumerically(">=", turnLength/2))
		}
	}
	g.Expect(last).To(HaveLen(3))
}
