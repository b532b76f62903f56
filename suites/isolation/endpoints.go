package isolation

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

// The expected states of an endpoint. The values are arguments of "prober matrix".
const (
	open          = "open"
	expectBlocked = "shut"
	try           = "try" // no expectation; the result is only recorded
)

// endpoint is one address that a probe pod tries to connect to.
type endpoint struct {
	to      string // a description, for messages
	pod     string // the Vault pod that owns the port, if any
	address string // HOST:PORT
	want    string
	// optional marks an endpoint that is allowed to be blocked, but serves as a control if it is open.
	optional bool
	// once marks an endpoint that must be blocked and is tried only once. It is tried after the other such endpoints,
	// which are retried until they are blocked, so the policies are in effect by then.
	once bool
	// decoy marks a port with no listener.
	decoy bool
	// without is the consequence for a Vault pod if this required endpoint is blocked, and cause is that finding's.
	without string
	cause   conformance.Cause
	// behind lists the backend addresses if the endpoint is a Service.
	behind []string
}

// decoyPort is the port of the discard protocol, which is unused in practice.
const decoyPort = 9

// decoyAt returns an endpoint with no listener. A pod that connects to it is behind a proxy that accepts every
// connection, as service mesh proxies do.
func decoyAt(host string) endpoint {
	d := endpointAt("a port with no listener", host, decoyPort, try)
	d.decoy = true
	return d
}

// expectation returns the expectation that is passed to the prober.
func (d endpoint) expectation() string {
	if d.once {
		return try
	}
	return d.want
}

func endpointAt(to, host string, port int32, want string) endpoint {
	return endpoint{to: to, address: net.JoinHostPort(host, strconv.Itoa(int(port))), want: want}
}

// found is a probe pod's result for an endpoint.
type found struct {
	endpoint
	probePod string // describes the probe pod, for messages
	on       string // IP of the probe pod's node
	report
}

// report is the prober's result for one endpoint.
type report = probe.Connection

// match joins a probe pod's endpoints with its reports. Every endpoint must have a report.
func match(endpoints []endpoint, reports []report) ([]found, error) {
	all := make([]found, 0, len(endpoints))
	for _, d := range endpoints {
		at := slices.IndexFunc(reports, func(r report) bool { return r.Address == d.address && r.Want == d.expectation() })
		if at < 0 {
			return nil, fmt.Errorf("the prober reported no result for %s (%s)", d.to, d.address)
		}
		all = append(all, found{endpoint: d, report: reports[at]})
	}
	return all, nil
}

// proxied returns the probe pods that connected to a decoy. Their connections count only if there was a response.
func proxied(all []found) map[string]bool {
	probePods := map[string]bool{}
	for _, f := range all {
		if f.decoy && f.Open {
			probePods[f.probePod] = true
		}
	}
	return probePods
}

// intrusions returns the endpoints that must be blocked but accepted a connection. Those in doubtful may have been
// accepted only by a proxy: Vault always responds, so a silent connection to its pod ended at a proxy.
func intrusions(all []found) (open, doubtful []found) {
	behindProxy := proxied(all)
	for _, f := range all {
		switch {
		case f.want != expectBlocked || !f.Open:
		case f.Silent && (f.pod != "" || behindProxy[f.probePod]):
			doubtful = append(doubtful, f)
		default:
			open = append(open, f)
		}
	}
	return open, doubtful
}

// blockForbiddenEndpoints succeeds if no probe pod connected to an endpoint that must be blocked. policies describes the
// policies that should have blocked it.
func blockForbiddenEndpoints(policies string) OmegaMatcher {
	return conformance.Matcher(func(all []found) error {
		open, _ := intrusions(all)
		if len(open) == 0 {
			return nil
		}
		first := open[0]
		return fmt.Errorf("%s that must be blocked: %s; %s accepted the connection %s in %d ms; %s",
			english.CountOf(len(open), "connection succeeded", "connections succeeded"), summary(open), first.address, attempts(first.Attempts), first.Millis, policies)
	})
}

// beConclusive makes the check inconclusive if something other than a policy may have blocked the connections.
func beConclusive(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(all []found) error {
		return r.ObservationError(errors.Join(unanswered(all), controlsReachable(all)))
	})
}

// unanswered returns an error if it cannot be determined whether some endpoints are blocked.
func unanswered(all []found) error {
	_, doubtful := intrusions(all)
	if len(doubtful) == 0 {
		return nil
	}
	return fmt.Errorf("%s without a response: %s; a service mesh proxy accepts such connections, and its rules determine whether it forwards them: add NetworkPolicies to get a conclusive result",
		english.CountOf(len(doubtful), "connection was accepted", "connections were accepted"), summary(doubtful))
}

func attempts(n int) string {
	if n == 1 {
		return "on the first attempt"
	}
	return fmt.Sprintf("on all %d attempts", n)
}

// controlsReachable verifies that each probe pod reached its control endpoints. Otherwise, its blocked connections
// prove nothing and the check is inconclusive.
func controlsReachable(all []found) error {
	var dead []found
	behindProxy := proxied(all)
	controls := map[string]int{} // by probe pod
	for _, f := range all {
		reached := f.Open && !(f.Silent && behindProxy[f.probePod])
		if f.want != open || f.optional && !reached {
			continue
		}
		controls[f.probePod]++
		if !reached {
			dead = append(dead, f)
		}
	}
	switch {
	case len(controls) == 0:
		return errors.New("no test pod could connect to anything, so the blocked connections may be caused by a network failure")
	case len(dead) > 0:
		first := dead[0]
		return fmt.Errorf("the blocked connections prove nothing because %s that must be allowed: %s; %s was tried %d times in %d ms: %s",
			english.CountOf(len(dead), "connection failed", "connections failed"), summary(dead), first.address, first.Attempts, first.Millis, first.Error)
	}
	for _, f := range all {
		if f.want == expectBlocked && controls[f.probePod] == 0 {
			return fmt.Errorf("%s could not connect to anything, so its blocked connections may be caused by a network failure", f.probePod)
		}
	}
	return nil
}

// count returns the number of endpoints with the given expectation that met it.
func count(all []found, want string) (n int) {
	for _, f := range all {
		if f.want == want && f.Open == (want == open) {
			n++
		}
	}
	return n
}
