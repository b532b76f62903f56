package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/suites/internal/run"
)

const (
	// cleanupReserve is how long before `go test -timeout` the cleanup starts, because that timeout runs none.
	cleanupReserve = time.Minute
	// cleanupTimeout limits each step of the cleanup.
	cleanupTimeout = 10 * time.Minute
)

var errTimeout = errors.New("go test -timeout is about to expire: raise it")

// scope holds what a handle must delete. Package testing runs no cleanup after a signal or a timeout, so a scope also
// closes by itself.
type scope struct {
	ctx context.Context
	// close cancels the running operations, waits for them, and runs the cleanups in reverse order.
	close func() error

	running  sync.RWMutex // held for reading by each operation
	mu       sync.Mutex
	cleanups []func() error
}

func newScope(parent context.Context) *scope {
	ctx, cancel := context.WithCancelCause(parent)
	stopTimer := context.CancelFunc(func() {})
	if deadline, limited := run.TestDeadline(); limited {
		ctx, stopTimer = context.WithDeadlineCause(ctx, deadline.Add(-cleanupReserve), errTimeout)
	}
	s := &scope{ctx: ctx}
	signals, closed := make(chan os.Signal, 1), make(chan struct{})
	// Ginkgo ends an interrupted suite itself, and would skip its cleanup after a second signal.
	inGinkgo := ginkgo.CurrentSpecReport().LeafNodeType != 0
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	var err error
	s.close = func() error {
		cancel(errors.New("the test has ended"))
		<-closed
		return err
	}
	go func() {
		defer close(closed)
		var received os.Signal
		select {
		case received = <-signals:
			cancel(errors.New("the test was interrupted"))
			signal.Stop(signals)
			slog.Warn("cleaning up; interrupt again to leave that to the next test")
		case <-ctx.Done():
		}
		if errors.Is(context.Cause(ctx), errTimeout) {
			slog.Warn("cleaning up, because " + errTimeout.Error())
		}
		err = s.cleanUp()
		stopTimer()
		signal.Stop(signals)
		if len(signals) > 0 { // it arrived during the cleanup
			received = <-signals
		}
		if number, ok := received.(syscall.Signal); ok && !inGinkgo {
			if err != nil {
				slog.Error("the cleanup failed", "reason", err.Error())
			}
			_ = syscall.Kill(os.Getpid(), number) // now it has its usual effect
		}
	}()
	return s
}

func (s *scope) cleanUp() (err error) {
	s.running.Lock()
	defer s.running.Unlock()
	for _, cleanup := range slices.Backward(s.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return err
}

// do runs an operation, unless the scope is closing.
func (s *scope) do(operation func(context.Context) error) error {
	// TryRLock fails only during the cleanup. RLock would block an operation that another one has called.
	if !s.running.TryRLock() {
		return context.Cause(s.ctx)
	}
	defer s.running.RUnlock()
	if ended := context.Cause(s.ctx); ended != nil {
		return ended
	}
	err := operation(s.ctx)
	if ended := context.Cause(s.ctx); err != nil && ended != nil {
		return fmt.Errorf("%w (%v)", ended, err)
	}
	return err
}

// later registers a cleanup during an operation. The result runs it sooner; it runs only once.
func (s *scope) later(cleanup func(context.Context) error) func() error {
	once := sync.OnceValue(func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), cleanupTimeout)
		defer cancel()
		return cleanup(ctx)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cleanups = append(s.cleanups, once)
	return once
}

// requireTime returns an error if `go test -timeout` leaves too little time.
func requireTime(ctx context.Context, needed time.Duration, what string) error {
	deadline, limited := ctx.Deadline()
	if left := time.Until(deadline); limited && left < needed {
		return fmt.Errorf("go test -timeout leaves %s, but %s can take %s with its cleanup: raise it, or pass -timeout 0",
			(left + cleanupReserve).Round(time.Second), what, (needed + cleanupReserve).Round(time.Second))
	}
	return nil
}
