package probe

import "time"

const (
	// settleTimeout is how long Settle waits at most.
	settleTimeout = 30 * time.Second
	// settleInterval is how long the load runs between two checks.
	settleInterval = time.Second
)

// Settle checks whether clients are served at the end of a fault. While they are not, it runs more load and checks
// again, for at most 30 s. Otherwise even a short stall that begins just before the end would count as a Vault that
// never recovered.
func Settle(look func() (open bool, err error), flow func(time.Duration) error) error {
	open, err := look()
	for limit := time.Now().Add(settleTimeout); open && err == nil && time.Now().Before(limit); {
		if err = flow(settleInterval); err == nil {
			open, err = look()
		}
	}
	return err
}
