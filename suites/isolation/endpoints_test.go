package isolation

import (
	"context"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// expectError fails the test unless err contains all the words. With no words, it expects no error.
func expectError(t *testing.T, name string, err error, words ...string) {
	t.Helper()
	if (err == nil) != (len(words) == 0) {
		t.Errorf("%s: %v, want an error with %q", name, err, words)
		return
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%s: %v, want it to contain %q", name, err, w)
		}
	}
}

// resultOf returns the result of a check that asserts that actual matches.
func resultOf(actual any, matcher OmegaMatcher) error {
	return new(conformance.Case).Intercept(context.Background(), func(g Gomega) { g.Expect(actual).To(matcher) })
}

func seen(to, want string, isOpen bool) found {
	f := found{endpoint: endpointAt(to, "10.0.0.9", 8200, want), probePod: "a stranger", Open: isOpen, Attempts: 3, Millis: 500}
	if !isOpen {
		f.Error = "i/o timeout"
	}
	return f
}

func TestNoneReachable(t *testing.T) {
	expectError(t, "all shut", resultOf([]found{seen("vault-0", expectBlocked, false), seen("a pod", open, true), seen("the internet", try, true)}, blockForbiddenEndpoints("policies")))
	expectError(t, "one is open", resultOf([]found{seen("vault-0", expectBlocked, false), seen("vault-1", expectBlocked, true)}, blockForbiddenEndpoints("the NetworkPolicies are none")),
		"1 connection succeeded that must be blocked: from a stranger to vault-1 (10.0.0.9:8200)", "3 attempts in 500 ms", "the NetworkPolicies are none")
	once := seen("outside", expectBlocked, true)
	once.Attempts = 1
	expectError(t, "one that is tried once", resultOf([]found{once}, blockForbiddenEndpoints("")), "10.0.0.9:8200 accepted the connection on the first attempt in 500 ms")
	expectError(t, "all are open", resultOf([]found{seen("vault-0", expectBlocked, true), seen("vault-1", expectBlocked, true)}, blockForbiddenEndpoints("")), "2 connections", "vault-0", "vault-1")
}

// at returns a probe pod's result for a port of a Vault pod.
func at(pod, port, probePod string, isOpen bool) found {
	f := seen("port "+port+" of pod "+pod, expectBlocked, isOpen)
	f.pod, f.address, f.probePod = pod, "10.0.0."+pod[len(pod)-1:]+":"+port, probePod
	return f
}

// Without policies, dozens of endpoints are open, which is too many to list individually.
func TestManyEndpointsAreSummarized(t *testing.T) {
	var all []found
	for _, probePod := range []string{"a stranger", "a neighbour"} {
		for _, pod := range []string{"vault-0", "vault-1", "vault-2"} {
			all = append(all, at(pod, "8200", probePod, true), at(pod, "8201", probePod, true))
		}
	}
	all = append(all, at("vault-0", "8210", "a client", true))
	const want = "from a stranger and a neighbour to ports 8200 and 8201 of vault-0, vault-1 and vault-2; from a client to port 8210 of vault-0"
	if got := summary(all); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
	expectError(t, "a finding", resultOf(all, blockForbiddenEndpoints("there is no policy")), "13 connections succeeded that must be blocked: "+want)
	if err := resultOf(all, blockForbiddenEndpoints("there is no policy")); len(err.Error()) > 400 {
		t.Errorf("%d characters for 13 endpoints: %v", len(err.Error()), err)
	}
	if got := enumerate([]string{"a", "b", "c", "d", "e", "f", "g"}); got != "a, b, c, d and 3 more" {
		t.Errorf("many words are %q", got)
	}
}

// A service mesh proxy accepts connections even if it does not forward them.
func TestProxyIsNotAnOpenEndpoint(t *testing.T) {
	silent := at("vault-0", "8200", "a stranger", true)
	silent.Silent = true
	expectError(t, "a proxy in Vault's pod", resultOf([]found{silent}, blockForbiddenEndpoints("")))
	expectError(t, "a proxy in Vault's pod", unanswered([]found{silent}), "1 connection was accepted without a response: from a stranger to port 8200 of vault-0", "service mesh")
	expectError(t, "Vault itself", resultOf([]found{at("vault-0", "8200", "a stranger", true)}, blockForbiddenEndpoints("")), "port 8200 of vault-0")

	outside, decoy := seen("a place outside", expectBlocked, true), seen("a port on which nobody listens", try, true)
	outside.Silent, decoy.decoy = true, true
	expectError(t, "a silent external host", resultOf([]found{outside}, blockForbiddenEndpoints("")), "a place outside")
	expectError(t, "a probe pod behind a proxy", resultOf([]found{outside, decoy}, blockForbiddenEndpoints("")))
	expectError(t, "a probe pod behind a proxy", unanswered([]found{outside, decoy}), "a place outside")
	control := seen("a pod", open, true)
	control.Silent = true
	expectError(t, "a control that a proxy answers for", controlsReachable([]found{control, decoy}), "a pod")
	decoy.Open = false
	expectError(t, "a silent control", controlsReachable([]found{control, decoy}))
	expectError(t, "nothing in doubt", unanswered([]found{outside, decoy, at("vault-0", "8200", "a stranger", false)}))
}

func TestControlsReachable(t *testing.T) {
	expectError(t, "controls come through", controlsReachable([]found{seen("vault-0", expectBlocked, false), seen("a pod", open, true)}))
	expectError(t, "a dead network", controlsReachable([]found{seen("vault-0", expectBlocked, false), seen("a pod", open, false)}), "from a stranger to a pod", "i/o timeout")
	other := seen("vault-0", expectBlocked, false)
	other.probePod = "a neighbour"
	expectError(t, "no control of one guest", controlsReachable([]found{other, seen("vault-0", expectBlocked, false), seen("a pod", open, true)}), "a neighbour could not connect to anything")
	optional := func(isOpen bool) found {
		f := seen("DNS", open, isOpen)
		f.optional = true
		return f
	}
	expectError(t, "one of two comes through", controlsReachable([]found{seen("vault-0", expectBlocked, false), optional(false), optional(true)}))
	expectError(t, "none of two comes through", controlsReachable([]found{seen("vault-0", expectBlocked, false), optional(false), optional(false)}), "no test pod could connect to anything")
	expectError(t, "no control", controlsReachable([]found{seen("vault-0", expectBlocked, false), seen("the internet", try, true)}), "no test pod could connect to anything")
	expectError(t, "nothing", controlsReachable(nil), "no test pod")
}

func TestCount(t *testing.T) {
	all := []found{seen("a", expectBlocked, false), seen("b", expectBlocked, true), seen("c", open, true), seen("d", open, false), seen("e", try, false)}
	if count(all, expectBlocked) != 1 || count(all, open) != 1 {
		t.Errorf("%d shut and %d open, want 1 of each as wanted", count(all, expectBlocked), count(all, open))
	}
}

func TestMatch(t *testing.T) {
	endpoints := []endpoint{endpointAt("vault-0", "10.0.0.9", 8200, expectBlocked), endpointAt("vault-1", "fd00::9", 8200, expectBlocked)}
	reports := []report{{Address: "[fd00::9]:8200", Want: expectBlocked, Open: true}, {Address: "10.0.0.9:8200", Want: expectBlocked}}
	all, err := match(endpoints, reports)
	if err != nil || len(all) != 2 || all[0].Open || !all[1].Open {
		t.Errorf("matched %+v (%v)", all, err)
	}
	_, err = match(endpoints, reports[:1])
	expectError(t, "one is missing", err, "reported no result for vault-0")
	once := endpoints[1]
	once.once = true
	if all, err := match([]endpoint{once}, []report{{Address: once.address, Want: try, Open: true}}); err != nil || all[0].want != expectBlocked || !all[0].Open {
		t.Errorf("one that is tried once matched %+v (%v)", all, err)
	}
	reports[1].Want = open
	_, err = match(endpoints, reports)
	expectError(t, "another question", err, "reported no result for vault-0")
}
