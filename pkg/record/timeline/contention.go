package timeline

import (
	"strconv"
	"time"
)

// MeanContention returns the average slowdown on the prober's node in [from, to), relative to an idle machine. It is
// at least 1, and 1 if there are no samples. Vault is slowed by the same factor if its nodes share that machine,
// as kind nodes do.
func MeanContention(events []Event, from, to time.Time) float64 {
	sum, n := 0.0, 0
	for _, e := range OfKind(Between(events, from, to), Contention) {
		if slowdown, err := strconv.ParseFloat(e.Value, 64); err == nil {
			sum, n = sum+slowdown, n+1
		}
	}
	if n == 0 {
		return 1
	}
	return sum / float64(n)
}

const (
	// MaxContention is the contention above which a machine is overloaded.
	MaxContention = 5.0
	// LeastSlowdown is the factor that an overloaded machine can explain at least. On two cores, a graceful failover
	// took less than 1 s at a contention of up to 10, 1.9 s at 12, and 4.8 and 22 s at about 30.
	LeastSlowdown = 2.0
)

// Slowdown returns the factor by which a machine with this contention may have lengthened a duration.
func Slowdown(contention float64) float64 {
	if contention <= MaxContention {
		return 1
	}
	return max(LeastSlowdown, contention/MaxContention)
}
