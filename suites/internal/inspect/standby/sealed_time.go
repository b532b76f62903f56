package standby

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// sealTimer measures how long a restarted standby reports that it is sealed.
type sealTimer struct {
	Pod   string
	For   time.Duration
	since time.Time // zero while the pod is not known to be sealed
	// restarts holds the earlier restart counts of the containers, if the pod was not replaced.
	restarts map[string]int32
	// damage, if set, ends the wait for the pod.
	damage Damage
}

// observe updates the timer from the pod states. A pod that does not respond keeps its previous state.
func (k *sealTimer) observe(at time.Time, states []target.PodState) {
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
