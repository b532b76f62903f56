package run

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// capacitySampleTime is how long the load runs for each measurement of CPU contention.
	capacitySampleTime = 3 * time.Second
	// maxIdleContention is the highest contention at which the machine has enough CPU for the load, that is, half of
	// the CPU is idle. Each operation costs the Vault pods 5 to 10 ms of CPU time.
	maxIdleContention = 1.5
	// roomToDouble is the highest contention at which the load is doubled.
	roomToDouble = 1.25
	// maxLoadDivisor limits the reduction of the load to one in this many operations, which still measures an outage
	// to within 80 ms.
	maxLoadDivisor = 8
	// fewCPUs is the size of a machine on which any more load would take CPU time from a failover.
	fewCPUs = 2
)

// setLoadDivisor sets the base rate to one in n operations.
func (t *traffic) setLoadDivisor(ctx context.Context, n int) error {
	t.loadDivisor = n
	return t.ReduceRate(ctx, 1)
}

func (t *traffic) Shed(ctx context.Context) (restore func()) {
	_ = t.StopDefaultClient(ctx)
	_ = t.prober.Thin(ctx, 5*maxLoadDivisor)
	return func() {
		t.loadDivisor = maxLoadDivisor
		_ = t.ReduceRate(context.WithoutCancel(ctx), t.reduced)
	}
}

// fit measures the spare CPU capacity under load before any fault, and raises the load as far as that allows.
func (t *traffic) fit(ctx context.Context, log *timeline.Log, apart bool) (report.Capacity, error) {
	limit := 1
	if !apart && runtime.NumCPU() <= fewCPUs {
		limit = maxLoadDivisor
	}
	loadDivisor, c, err := fitted(limit, func(n int) (float64, error) {
		if err := t.setLoadDivisor(ctx, n); err != nil {
			return 0, err
		}
		began := time.Now()
		if err := t.Flow(ctx, capacitySampleTime); err != nil {
			return 0, err
		}
		return timeline.MeanContention(log.Since(began), began, time.Now()), nil
	})
	if err == nil {
		err = t.setLoadDivisor(ctx, loadDivisor)
	}
	c.Rate = t.Rate()
	if err != nil {
		return c, fmt.Errorf("measuring the machine's spare CPU capacity: %w", err)
	}
	if t.loadDivisor > 1 {
		slog.Info("reduced the load to fit the available CPU", "requestsPerSecond", c.Rate, "cpuContention", c.Contention)
	}
	return c, nil
}

// fitted returns the highest load, up to one in limit operations, that the machine can sustain. It starts with
// the lowest, because the full load can itself cause an outage on a busy machine.
func fitted(limit int, try func(n int) (contention float64, err error)) (loadDivisor int, c report.Capacity, err error) {
	for n := maxLoadDivisor; n >= limit; n /= 2 {
		contention, err := try(n)
		if err != nil {
			return n, c, err
		}
		if contention <= maxIdleContention || n == maxLoadDivisor {
			loadDivisor = n
			c.Contention = math.Round(contention*100) / 100
		}
		if contention > roomToDouble {
			break
		}
	}
	return loadDivisor, c, nil
}
