package conformance

import (
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
)

// loadTimeout limits the startup of the load: 30 minutes to delete the data that a long run left in Vault, plus
// several minutes to provision a node and pull the image.
const loadTimeout = 40 * time.Minute

// timeoutSpecContext is a SpecContext with an earlier deadline than its spec.
type timeoutSpecContext struct {
	ginkgo.SpecContext
	own context.Context
}

// withSpecTimeout applies a check's timeout to the context of its spec.
func withSpecTimeout(ctx ginkgo.SpecContext, timeout time.Duration) (ginkgo.SpecContext, func()) {
	own, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout.Round(time.Millisecond)))
	return timeoutSpecContext{ctx, own}, cancel
}

// Deadline returns the check's deadline.
func (e timeoutSpecContext) Deadline() (time.Time, bool) { return e.own.Deadline() }

// Done is closed when the check times out or is canceled.
func (e timeoutSpecContext) Done() <-chan struct{} { return e.own.Done() }

// Err returns the reason why Done is closed.
func (e timeoutSpecContext) Err() error { return e.own.Err() }

// Value returns the value from the spec's context.
func (e timeoutSpecContext) Value(key any) any { return e.own.Value(key) }

// WrappedContext returns the underlying context.
func (e timeoutSpecContext) WrappedContext() context.Context { return e.own }
