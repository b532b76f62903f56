package vaulttest

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const callTimeout, callInterval = 2 * time.Second, 50 * time.Millisecond

// application records the calls of the user's function.
type application struct {
	call         func(context.Context) error
	errorsOnly   bool
	finished     atomic.Bool // later calls are not recorded
	servedByUndo bool        // it was served at the end of the fault

	mu       sync.Mutex
	calls    []timeline.Event
	pending  time.Time     // start of the call in progress, or zero
	baseline time.Duration // median latency without a fault
}

// callUntil calls the function until stop is closed or ctx ends.
func (a *application) callUntil(ctx context.Context, stop <-chan struct{}, interval time.Duration) {
	for ; ctx.Err() == nil && !closed(stop); time.Sleep(interval) {
		a.mu.Lock()
		e := timeline.Event{Kind: timeline.Operation, Subject: "call", At: time.Now()}
		limited, cancel := context.WithTimeout(ctx, callTimeout+a.baseline)
		a.pending = e.At
		a.mu.Unlock()
		err := a.call(limited)
		cancel()
		e.OK = err == nil
		e.LatencyMS = time.Since(e.At).Seconds() * 1000
		if err != nil {
			e.Detail = strings.Join(strings.Fields(err.Error()), " ")
		}
		a.mu.Lock()
		if !a.finished.Load() {
			a.calls = append(a.calls, e)
		}
		a.pending = time.Time{}
		a.mu.Unlock()
	}
}

// calibrate records the baseline once at least three calls in a row have succeeded for probe.ServedFor. Until then, it
// returns the latest problem.
func (a *application) calibrate() (problem string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	problem, good := "too few calls returned", a.calls
	for i, call := range a.calls {
		if !call.OK {
			problem, good = call.Detail, a.calls[i+1:]
		}
	}
	if len(good) < 3 || good[len(good)-1].End().Sub(good[0].At) < probe.ServedFor {
		return problem
	}
	a.calls = good
	a.baseline = probe.Measure(good, time.Time{}, time.Now()).P50
	return ""
}

// events returns the calls, including one that is overdue. With relative, latencies are those above the baseline.
func (a *application) events(relative bool) []timeline.Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	calls := slices.Clone(a.calls)
	for i, call := range calls {
		switch {
		case !relative || !call.OK:
		case a.errorsOnly:
			calls[i].LatencyMS = 0
		default:
			calls[i].LatencyMS = max(0, call.LatencyMS-a.baseline.Seconds()*1000)
		}
	}
	overdue := !a.pending.IsZero() && time.Since(a.pending) >= probe.Patience+a.baseline
	if overdue && !a.finished.Load() {
		calls = append(calls, timeline.Event{Kind: timeline.Operation, Subject: "call", At: a.pending, Detail: "has not returned"})
	}
	return calls
}

// served reports whether the latest calls since a time have all succeeded, for at least probe.ServedFor.
func (a *application) served(since time.Time) bool {
	for _, call := range slices.Backward(a.events(true)) {
		if call.At.Before(since) || !call.OK || call.End().Sub(call.At) >= probe.Patience {
			break
		}
		if time.Since(call.At) >= probe.ServedFor+a.baseline {
			return true
		}
	}
	return false
}

// guard runs the user's functions on other goroutines, so that one that blocks cannot prevent the cleanup. It moves a
// panic or t.Fatal to the test's goroutine, where the cleanup still runs.
type guard struct {
	abort  context.CancelFunc
	repeat atomic.Pointer[func()]
}

// start calls f, and closes the result when f has ended in any way.
func (g *guard) start(f func()) <-chan struct{} {
	done, returned := make(chan struct{}), false
	go func() {
		defer close(done)
		defer func() {
			if returned {
				return
			}
			repeat := runtime.Goexit
			if value := recover(); value != nil {
				// Ginkgo stops a failed spec with a panic, and prints the failure itself.
				if _, failed := value.(types.GinkgoError); !failed {
					_, _ = os.Stderr.Write(debug.Stack())
				}
				repeat = func() { panic(value) }
			}
			g.repeat.CompareAndSwap(nil, &repeat)
			g.abort()
		}()
		f()
		returned = true
	}()
	return done
}

// call makes one request, and returns after sampleTimeout even if it blocks.
func (g *guard) call(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	result := make(chan error, 1)
	g.start(func() { result <- request(ctx) })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// finish ends the caller's goroutine in the same way as the first function that did not return.
func (g *guard) finish() {
	if repeat := g.repeat.Load(); repeat != nil {
		(*repeat)()
	}
}

// await reports whether done was closed in time.
func await(ctx context.Context, done <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return closed(done)
}

func closed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
