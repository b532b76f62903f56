package run

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// registered is a check with its body.
type registered = conformance.Entry

var registry = conformance.Registered()

// lookup returns the registered check with this ID, or the zero value.
func lookup(id string) registered { return registry.Lookup(id) }

// withoutStandby returns why Vault has no standby, or "" if it has one.
func withoutStandby(t target.Traits) string {
	return conformance.Check{Needs: conformance.NeedStandby}.Lacks(t)
}

// isChaos reports whether a check injects faults.
func isChaos(id string) bool { return lookup(id).Kind == conformance.Chaos }

// isLoadedFault reports whether a check injects a fault while the load runs.
func isLoadedFault(id string) bool { return isChaos(id) && lookup(id).InjectsFault() }

func idsOf(checks []conformance.Check) []string {
	ids := make([]string, 0, len(checks))
	for _, c := range checks {
		ids = append(ids, c.ID)
	}
	return ids
}

// priority orders the phases, highest first. Read-only checks run first, because they evaluate the target as it was
// found. Rehearsals follow, then checks that modify the target, then faults, and finally checks of the entire run.
func priority(c registered) int {
	switch {
	case c.Check.Rehearsal:
		return 299 - checkNumber(c.Check)
	case afterLoad(c):
		return -150
	case c.Check.Last:
		return -100
	case c.Kind == conformance.Chaos && c.Check.Area == tenancyArea:
		return 50 // the tenant cluster is paused afterward
	case c.Kind == conformance.Chaos:
		return 0
	}
	return map[conformance.Concurrency]int{
		conformance.ReadOnly: 400, conformance.OwnPods: 300, conformance.Disturbs: 200,
	}[c.Check.Concurrency]
}

// afterLoad reports whether a check runs after all checks that need the load. The last tenancy check does, so that
// the tenant cluster is resumed only once, for both that check and the cleanup.
func afterLoad(c registered) bool {
	return c.Check.Last && c.Kind != conformance.Chaos && c.Check.Area == tenancyArea
}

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
