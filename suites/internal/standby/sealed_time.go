package standby

import (
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Wait is how long a restarted standby reported that it was sealed.
type Wait struct {
	Pod string
	For time.Duration
}

// sealTimer measures a Wait.
type sealTimer struct {
	Wait
	since time.Time // zero while the pod is not known to be sealed
	// restarts holds the earlier restart counts of the containers, if the pod was not replaced.
	restarts map[string]int32
}

// look updates the timer from the pod states. A pod that does not respond keeps its previous state.
func (k *sealTimer) look(at time.Time, states []target.PodState) {
	for _, s := range states {
		if s.Pod.Name != k.Pod || s.Err != nil || !s.Initialized {
			continue
		}
		if s.Sealed && k.since.IsZero() {
			k.since = at
		}
		if !k.since.IsZero() {
			k.For = max(k.For, at.Sub(k.since))
		}
		if !s.Sealed {
			k.since = time.Time{}
		}
	}
}

// Waits returns the Wait of every standby that the run has restarted.
func Waits(ctx context.Context, r *conformance.Case) []Wait {
	all, err := restartsOf(ctx, r)
	if err != nil {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Clone(all.waits)
}

// recordWait records a Wait for Waits.
func recordWait(ctx context.Context, r *conformance.Case, one Wait) {
	all, err := restartsOf(ctx, r)
	if err != nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.waits = append(all.waits, one)
}
