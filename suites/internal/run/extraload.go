package run

import (
	"context"
	"math"

	"github.com/vaultproof/vaultproof/pkg/probe"
)

// ratePerProber is the number of operations per second that each prober of the fleet sends. It is far below the rate
// at which a prober falls behind, and spreads the load over the nodes.
const ratePerProber = 500

// fleetKeys is the number of keys that each prober writes. It is lower than a stalled Vault would require, because
// the keys must be deleted at the end of the run, and Vault deletes them one at a time.
const fleetKeys = 200

// fleetSize returns the number of probers needed for a rate.
func fleetSize(rate int) int { return int(math.Ceil(float64(rate) / ratePerProber)) }

// startExtraLoad starts the additional load of --load. It is not used to measure outages, but its writes are verified
// with all others.
func (t *traffic) startExtraLoad(ctx context.Context, opts probe.Options, rate int) error {
	if rate == 0 {
		return nil
	}
	opts.Rate, opts.Mix = float64(rate), probe.Mix{}
	opts.Keys = fleetKeys
	var err error
	t.fleet, err = probe.StartFleet(ctx, t.target.Config, opts, fleetSize(rate))
	return err
}
