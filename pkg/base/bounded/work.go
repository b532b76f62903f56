package bounded

import (
	"context"
	"fmt"
	"runtime/metrics"
	"time"
)

// Work returns the result of work, unless ctx ends or the time or the additional memory in bytes is exceeded first. The
// work then continues in the background, so the program must exit.
func Work[T any](ctx context.Context, timeout time.Duration, memory int64, work func() (T, error)) (none T, _ error) {
	var result T
	done, limit := make(chan error, 1), memoryInUse()+memory
	go func() {
		var err error
		result, err = work()
		done <- err
	}()
	for start := time.Now(); time.Since(start) < timeout && memoryInUse() < limit; {
		select {
		case err := <-done:
			return result, err
		case <-ctx.Done():
			return none, context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return none, fmt.Errorf("the input takes too much time or memory: the limit is %s and %s; "+
		"pass only the Vault release, and check for a loop in a template or a pipe that stays open", timeout, Size(memory))
}

func memoryInUse() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}
