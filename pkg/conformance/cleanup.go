package conformance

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

	mu   sync.Mutex
	put  []func(context.Context) error
	over bool
}

// add defers f. If the cleanup has already run, because the check continued after it was canceled, add calls f
// immediately.
func (u *cleanUps) add(f func(context.Context) error) {
	u.mu.Lock()
	over := u.over
	if !over {
		u.put = append(u.put, f)
	}
	u.mu.Unlock()
	if over {
		u.call(f)
	}
}

// run calls the deferred functions in reverse order.
func (u *cleanUps) run() {
	u.mu.Lock()
	u.over = true
	put := u.put
	u.mu.Unlock()
	for _, f := range slices.Backward(put) {
		u.call(f)
	}
}

func (u *cleanUps) call(f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(u.ctx, cleanUpTimeout)
	defer cancel()
	_ = f(ctx) // DeferCleanup has reported the error
}
