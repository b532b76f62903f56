package resilience

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func TestRestartTime(t *testing.T) {
	unsealed := func(pod string, second time.Duration) timeline.Event {
		return sealEvent(pod, "unsealed", second*time.Second)
	}
	for name, c := range map[string]struct {
		events   []timeline.Event
		want     time.Duration
		observed bool
	}{
		"slow start":            {[]timeline.Event{unsealed("vault-0", 1), unsealed("vault-0", 55), unsealed("vault-1", 56)}, 43 * time.Second, true},
		"moved to another node": {[]timeline.Event{unsealed("vault-0", 8)}, 0, true},
		"only before the drain": {[]timeline.Event{unsealed("vault-0", -5)}, 0, false},
	} {
		res := trial.Result{At: unsealed("", 0).At, Ending: unsealed("", 12).At, Events: c.events}
		if took, observed := restartTime(res, "vault-0"); took != c.want || observed != c.observed {
			t.Errorf("%s: %s (observed: %t), want %s (%t)", name, took, observed, c.want, c.observed)
		}
	}
}
