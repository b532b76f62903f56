package contention

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// The opposite cannot be asserted, because the test machine may already be busy.
func TestWorkTakesLongerOnABusyMachine(t *testing.T) {
	const each = 4
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(each*runtime.NumCPU() + 1))
	var done atomic.Bool
	defer done.Store(true)
	for range each * runtime.NumCPU() {
		go func() {
			for !done.Load() {
			}
		}()
	}
	stretch, err := Stretch(50 * time.Millisecond)
	if err != nil || stretch < 1.5 {
		t.Errorf("with %d busy goroutines per CPU, work takes %.2f times as long (%v), want at least 1.5", each, stretch, err)
	}
}

func TestWatch(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	clock := wire.NewTicker()
	from := clock.Now()
	var got []wire.Sample
	Watch(ctx, clock, func(s wire.Sample) {
		if got = append(got, s); len(got) == 2 {
			stop()
		}
	})
	for _, s := range got {
		if stretch, err := strconv.ParseFloat(s.Value, 64); err != nil || stretch < 1 || s.Kind != wire.Contention || s.At < from {
			t.Errorf("%+v is not a valid contention sample (%v)", s, err)
		}
	}
}
