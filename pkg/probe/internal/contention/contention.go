// Package contention measures CPU contention on the prober's node as the wall time of work that needs a known amount
// of CPU time. Even a busy machine schedules a briefly waking thread immediately, so a load that starts on time does
// not show how long Vault waits for CPU during startup or an election.
package contention

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

const (
	// Together, every and work use 1% of a CPU.
	every = 500 * time.Millisecond
	work  = 5 * time.Millisecond
)

// Watch emits a sample twice a second until ctx is done. It emits nothing if the kernel does not report per-thread CPU
// time.
func Watch(ctx context.Context, clock wire.Ticker, emit func(wire.Sample)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		began := time.Now()
		stretch, err := Stretch(work)
		if err != nil {
			return
		}
		emit(wire.Sample{At: clock.At(began), Kind: wire.Contention, Value: strconv.FormatFloat(stretch, 'f', 2, 64)})
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Stretch consumes the given CPU time and returns the ratio of wall time to CPU time, which is 1 without contention.
func Stretch(work time.Duration) (float64, error) {
	runtime.LockOSThread() // the kernel accounts CPU time per thread
	defer runtime.UnlockOSThread()
	began := time.Now()
	first, err := used()
	if err != nil {
		return 0, err
	}
	for {
		now, err := used()
		if err != nil {
			return 0, err
		}
		if had := now - first; had >= work {
			return max(1, float64(time.Since(began))/float64(had)), nil
		}
	}
}

// used returns the CPU time that this thread has consumed.
func used() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		return 0, fmt.Errorf("reading the thread's CPU time: %w", err)
	}
	return time.Duration(t.Nano()), nil
}
