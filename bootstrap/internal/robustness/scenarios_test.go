//go:build e2e && linux

package robustness

import (
	"testing"
	"time"
)

// TestRobustnessScenarios has sequences of mistakes that no schedule contains.
func TestRobustnessScenarios(t *testing.T) {
	scenarios := map[string]func(*world){
		"a return to a Vault whose keys are disabled": (*world).returnWithoutKeys,
		"a superseded Vault returns with a new name":  (*world).returnRenamed,
	}
	isolated(t, func(t *testing.T, built programs) {
		seed := uint64(1 << 62) // names the directories
		for name, run := range scenarios {
			seed++
			t.Run(name, func(t *testing.T) {
				w := newWorld(t, schedule{seed: seed}, built)
				w.firstStart(step{})
				run(w)
				w.converge(w.production)
				w.requireWrites(w.production)
			})
		}
	})
}

// returnWithoutKeys must not stop the only Vault that can unseal.
func (w *world) returnWithoutKeys() {
	old := w.replaceProduction(step{variant: 1})
	restored := w.production
	w.complete(restored, "rotate")
	var undos []func()
	for i := range w.ring.Shares {
		undos = append(undos, w.disableOldVersions(w.ring.Share(i)))
	}
	_, err := w.command(old.pods[0], nil, "take-over", "--supersede", restored.name())
	if err == nil {
		w.fatalf("a Vault that cannot unseal has taken over")
	}
	w.requireWrites(restored)
	for _, undo := range undos {
		undo()
	}
	_, err = w.command(old.pods[0], nil, "take-over", "--supersede", restored.name())
	must(w.t, err)
	w.production = old
	w.requireSealed(restored)
}

// returnRenamed starts a Vault that has never read that it is superseded, while its successor cannot answer.
func (w *world) returnRenamed() {
	old := w.recoverElsewhere(step{variant: 1})
	old.changeCA()
	w.production.cutOff.Store(true)
	began := time.Now()
	w.requireReturnsSealed(old)
	time.Sleep(30 * time.Second) // longer than data under a new name waits for an answer
	if old.client.servedSince(began) {
		w.fatalf("the superseded Vault serves")
	}
	w.production.cutOff.Store(false)
}
