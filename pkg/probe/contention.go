package probe

import (
	"strconv"
	"time"

	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Contention returns the average slowdown on the prober's node in [from, to), relative to an idle machine. It is
// at least 1, and 1 if there are no samples. Vault is slowed by the same factor if its nodes share that machine,
// as kind nodes do.
func Contention(events []timeline.Event, from, to time.Time) float64 {
	sum, n := 0.0, 0
	for _, e := range timeline.Between(events, from, to) {
		if e.Kind != timeline.Contention {
			continue
		}
		if slowdown, err := strconv.ParseFloat(e.Value, 64); err == nil {
			sum, n = sum+slowdown, n+1
		}
	}
	if n == 0 {
		return 1
	}
	return sum / float64(n)
}
