package tls

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSameCertificate(t *testing.T) {
	vault, server := fakeVault(t, publicHost)
	edge, _ := certified(t, time.Hour, publicHost)
	d, e := routeThrough(passthrough(t, publicHost, vault))
	testutil.WantError(t, "a route that passes TLS through", sameCertificate(t, d, e, vault), "")
	d, e = routeThrough(terminating(t, edge, server))
	testutil.WantError(t, "a route that terminates TLS, with a certificate for the same host", sameCertificate(t, d, e, vault), "TLS is terminated before it reaches Vault")
	d, e = routeThrough(passthrough(t, "other.example.org", vault))
	testutil.WantError(t, "a route for another host", sameCertificate(t, d, e, vault), "expected the active pod's certificate")
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	d, e = routeThrough(to(closed.Addr().String()))
	if err := sameCertificate(t, d, e, vault); !isUnreachable(err) || !strings.Contains(err.Error(), "refused") {
		t.Errorf("a closed port: %v, want unreachable", err)
	}
}

func TestRouteWithoutAControllerIsReported(t *testing.T) {
	open, _ := routeThrough(nil)
	closed := open
	closed.Object, closed.Entries = "Ingress web/old", nil
	d := sorted([]ingress.Route{open, closed})
	if len(d.open) != 1 || d.open[0].Object != open.Object {
		t.Errorf("open are %+v", d.open)
	}
	testutil.WantError(t, "one of two is closed", d.all(), "Ingress web/old")
	testutil.WantError(t, "all are open", sorted([]ingress.Route{open}).all(), "")
	testutil.WantError(t, "the fix", d.all(), "under ingress in a target file")
	fromSpec := sorted(withConfigured([]ingress.Route{closed}, []target.FileIngress{{Host: closed.Host, Address: "192.0.2.9"}}))
	testutil.WantError(t, "its address is configured", fromSpec.all(), "")
	fromSpec = sorted(withConfigured([]ingress.Route{closed}, []target.FileIngress{{Host: "other.example.org", Address: "192.0.2.9"}}))
	testutil.WantError(t, "another host is configured", fromSpec.all(), "Ingress web/old")
}

func TestHandshakeTimeoutIsNotARejection(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // never accepts
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := handshake(ctx, to(silent.Addr().String()), unverified(publicHost), nil); !isUnreachable(err) {
		t.Errorf("%v, want unreachable", err)
	}
}

// A load balancer that terminates TLS can read every token, but its hostname cannot be discovered.
func TestTerminatingLoadBalancerIsInconclusive(t *testing.T) {
	const balancer = "Service vault/vault of type LoadBalancer ends TLS before Vault"
	r := &conformance.Case{Target: &target.Target{Namespace: "vault"}}
	for name, discovered := range map[string]ingress.Ways{
		"alone":           {Unnamed: []string{balancer}},
		"with an Ingress": {Unnamed: []string{balancer}, Doors: []ingress.Route{ingress.Told(publicHost, "192.0.2.9")}},
	} {
		found, err := classifyRoutes(r, discovered)
		if err == nil {
			err = r.ObservationError(found.all())
		}
		if err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), balancer) || !strings.Contains(err.Error(), "add its public host under ingress in a target file") {
			t.Errorf("%s: %v, want inconclusive until its hostname is configured", name, err)
		}
	}
}

func sameCertificate(t *testing.T, d ingress.Route, e ingress.Entry, vault dial) error {
	certificates, err := readCertificates(t.Context(), d, e, vault)
	if err != nil {
		return err
	}
	return mismatch(t, certificates, bePassedThrough(d, e))
}

func TestTheTargetFileDoesNotHideOtherLoadBalancers(t *testing.T) {
	configured := []target.FileIngress{{Host: publicHost}}
	if got := uncoveredBalancers([]string{"Service vault/public"}, configured); got != "" {
		t.Errorf("one entry does not cover one load balancer: %s", got)
	}
	got := uncoveredBalancers([]string{"Service vault/public", "Service vault/internal"}, configured)
	if !strings.Contains(got, "at least 1") || !strings.Contains(got, "Service vault/internal") {
		t.Errorf("the second load balancer is not named: %q", got)
	}
}
