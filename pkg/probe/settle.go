package probe

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// settleTimeout is how long Settle waits at most.
	settleTimeout = 30 * time.Second
	// settleInterval is how long the load runs between two checks.
	settleInterval = time.Second
)

// ServedFor is how long every request must succeed during a fault before it is undone. It is the timeout of a request,
// so the timeline has the results of all earlier ones.
const ServedFor = 2 * time.Second

// Served reports whether the last ServedFor of a span had no outage. Operations that hang are not in the timeline yet,
// so it compares their number with the rate per second.
func Served(events []timeline.Event, from, to time.Time, rate float64) bool {
	since, due := to.Add(-ServedFor), int(rate*ServedFor.Seconds())-1
	return !since.Before(from) && Measure(events, since, to).Total >= max(1, due) && len(Outages(events, since, to)) == 0
}

// Settle checks whether clients are served at the end of a fault. While they are not, it runs more load and checks
// again, for at most 30 s. Otherwise even a short stall that begins just before the end would count as a Vault that
// never recovered.
func Settle(observe func() (open bool, err error), flow func(time.Duration) error) error {
	open, err := observe()
	for limit := time.Now().Add(settleTimeout); open && err == nil && time.Now().Before(limit); {
		if err = flow(settleInterval); err == nil {
			open, err = observe()
		}
	}
	return err
}
