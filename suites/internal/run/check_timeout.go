package run

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// loadTimeout limits the startup of the load: 30 minutes to delete the data that a long run left in Vault, plus
// several minutes to provision a node and pull the image.
const loadTimeout = 40 * time.Minute

// timeoutSpecContext is a SpecContext with an earlier deadline than its spec.
type timeoutSpecContext struct {
	specReporter
	context.Context
}

// specReporter is the part of a SpecContext that does not depend on its context.
type specReporter interface {
	SpecReport() ginkgo.SpecReport
	AttachProgressReporter(func() string) func()
}

// withSpecTimeout applies a check's timeout to the context of its spec.
func withSpecTimeout(ctx ginkgo.SpecContext, timeout time.Duration) (ginkgo.SpecContext, func()) {
	own, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout.Round(time.Millisecond)))
	return timeoutSpecContext{ctx, own}, cancel
}

// WrappedContext returns the underlying context.
func (e timeoutSpecContext) WrappedContext() context.Context { return e.Context }

// specTimeout returns the timeout of the check's Ginkgo spec.
func specTimeout(c registered) time.Duration {
	if c.Kind == conformance.Chaos {
		return loadTimeout + withClients(c)
	}
	return withClients(c)
}

// withClients returns the check's timeout plus the time for the client tests before and after it.
func withClients(c registered) time.Duration {
	if c.MayDisrupt() {
		return checkTimeout(c.Check) + clientsTimeout
	}
	return checkTimeout(c.Check)
}

// checkTimeout returns the timeout of a check's body.
func checkTimeout(c conformance.Check) time.Duration {
	return cmp.Or(c.Timeout, conformance.DefaultTimeout)
}
