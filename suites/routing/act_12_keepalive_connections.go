package routing

import (
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// The load uses HTTP/1.1 keep-alive connections. A node that loses power resets none of them, so clients notice only
// through their own timeout. By then, the Service must route them to another pod.
var act12 = conformance.Check{
	ID: "ACT-12", Area: area, Level: conformance.Should,
	Title: "keep-alive clients reach the new active pod",
	NotIn: conformance.ProfileAny | conformance.ProfileCluster,
	Assertion: "clients with a keep-alive connection to a failed node reach " +
		"the new active pod within their timeout after the Service switches to it",
	Source: "kubernetes/kubernetes#104098",
	Observe: "after each power-off in the run: operations that were sent on a connection and got no response, " +
		"and the last failure after the Service routed only to the new active pod",
	Last:  true,
	Needs: conformance.NeedStandby | conformance.NeedActiveRoute,
	// Covers a client timeout of 2 s and one kube-proxy sync.
	Budget: conformance.Budget{P95: 3 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Clients keep using old connections to a failed node",
		Impact:  "The outage lasts as long as those connections stay open.",
		Fix: "Set a request timeout of a few seconds in clients. In HTTP/2 clients such as vault/api, " +
			"also enable pings, because a timeout does not close a connection that other requests share.",
		Example: probe.HTTP2PingSetting + "\n",
	},
}

var _ = conformance.Assert(act12, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(r.Budget).To(BeNumerically(">", 0), conformance.Because("no budget is set for keep-alive connections"))

	r.By("finding the power-offs that left connections hanging")
	conformance.Prepare(trial.CaughtUp(ctx, r))
	ops := r.Traffic.Ops()
	// A short outage may leave only reads of keys hanging, and those do not prove that a connection existed.
	for _, op := range r.Traffic.Operations() {
		if op.Route == probe.RouteService && !isKeyOperation(op.Op) {
			ops = append(ops, op.Op)
		}
	}
	var dead []staleConnections
	r.AmendFaults(func(f *report.Fault) {
		if s, ok := staleConnectionsOf(*f, ops); ok {
			dead = append(dead, s)
		}
	})
	g.Expect(dead).NotTo(BeEmpty(), r.Skip("no node with client connections was powered off in this run; "+
		"all other faults reset connections, which clients notice immediately"))

	r.By("checking how long requests failed after the Service switched")
	worst := time.Duration(0)
	var errs []error
	events := r.Log.Since(time.Now())
	for _, s := range dead {
		machine := r.Traffic.Machine(events, s.routed.Add(-time.Second), s.routed.Add(s.length()+time.Second))
		err := trial.Sample(r, machine, func(budget time.Duration) error { return expectAll(ctx, r, s, reconnectWithin(budget)) })
		if !conformance.IsOverloaded(err) {
			worst = max(worst, s.length())
		}
		errs = append(errs, err)
	}
	r.Measure("stale_connections_ms", float64(worst.Milliseconds()))
	return r.Proven(trial.JoinSamples(r, errs))
})

// staleConnections describes the effect of a power-off on clients that were connected to the node.
type staleConnections struct {
	fault  string
	hung   int       // operations that were sent and got no response
	routed time.Time // when the Service routed only to the new active pod
	last   time.Time // when the last operation failed
	error  string    // of that operation
}

// staleConnectionsOf summarizes one fault. ok is false if it is not a power-off or left no operation hanging.
func staleConnectionsOf(f report.Fault, ops []history.Op) (s staleConnections, ok bool) {
	if f.Kind != (&fault.PowerOff{}).Kind() || f.Phases.Routed == nil || f.EndingAt.IsZero() {
		return s, false
	}
	s = staleConnections{fault: f.ID, routed: f.InjectedAt.Add(time.Duration(*f.Phases.Routed * float64(time.Millisecond)))}
	for _, op := range ops {
		called, ended := time.Unix(0, op.Call), time.Unix(0, op.Return)
		// Once the node is powering on, it resets unknown connections, which clients notice. Delays after that are
		// caused by the boot.
		if op.Outcome == history.OK || ended.Before(f.InjectedAt) || called.After(f.EndingAt) {
			continue
		}
		// A write with an unknown outcome and no response was sent on an established connection.
		if op.Outcome == history.Unknown && trial.Hung(op) {
			s.hung++
		}
		if isKeyOperation(op) && ended.After(s.last) {
			s.last, s.error = ended, op.Error
		}
	}
	return s, s.hung > 0
}

// isKeyOperation reports whether an operation is of the kinds that measure outages.
func isKeyOperation(op history.Op) bool { return op.Kind == history.Read || op.Kind == history.Write }

// length returns how long requests kept failing after the Service had switched.
func (s staleConnections) length() time.Duration { return max(0, s.last.Sub(s.routed)) }

// reconnectWithin succeeds if requests stopped failing within the budget after the Service had switched.
func reconnectWithin(budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(s staleConnections) error {
		if s.length() <= budget {
			return nil
		}
		return fmt.Errorf("after %s, which left %d operations hanging on their connections, an operation still failed at %s (%s), "+
			"%s after the Service routed only to the new active pod; want no failures after %s (kubernetes/kubernetes#104098)",
			s.fault, s.hung, trial.Clock(s.last), s.error, trial.Round(s.length()), budget)
	})
}
