package run

import (
	"context"
	"slices"
	"sync"
	"time"
)

// cleanUpTimeout limits each function that a check deferred.
const cleanUpTimeout = time.Minute

// cleanUps holds the functions that a check deferred.
type cleanUps struct {
	ctx context.Context // outlives the check

	mu       sync.Mutex
	funcs    []func(context.Context) error
	finished bool
}

// add defers f. If the cleanup has already run, because the check continued after it was canceled, add calls f
// immediately.
func (u *cleanUps) add(f func(context.Context) error) {
	u.mu.Lock()
	finished := u.finished
	if !finished {
		u.funcs = append(u.funcs, f)
	}
	u.mu.Unlock()
	if finished {
		u.call(f)
	}
}

// run calls the deferred functions in reverse order.
func (u *cleanUps) run() {
	u.mu.Lock()
	u.finished = true
	funcs := u.funcs
	u.mu.Unlock()
	for _, f := range slices.Backward(funcs) {
		u.call(f)
	}
}

func (u *cleanUps) call(f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(u.ctx, cleanUpTimeout)
	defer cancel()
	_ = f(ctx) // DeferCleanup has reported the error
}
