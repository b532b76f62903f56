package tls

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestVaultIsNotExposedForOtherNames(t *testing.T) {
	vault, server := fakeVault(t, publicHost)
	own := shownBy(t, vault, publicHost)
	edge, _ := certified(t, time.Hour, "edge.example.org")
	nothing := httptest.NewUnstartedServer(http.NotFoundHandler())
	nothing.TLS = &tls.Config{Certificates: []tls.Certificate{edge}}
	nothing.StartTLS()
	defer nothing.Close()
	for name, c := range map[string]struct {
		routeDial dial
		want      string
	}{
		"refuses them":                       {passthrough(t, publicHost, vault), ""},
		"shows them a page of its own":       {to(nothing.Listener.Addr().String()), ""},
		"passes every name through":          {passthrough(t, "", vault), "returns Vault's own certificate"},
		"serves Vault under another name":    {terminating(t, edge, server), "reached Vault (status 200)"},
		"passes through and knows the names": {passthrough(t, publicHost, vault), ""},
	} {
		var failed error
		d, _ := routeThrough(c.routeDial)
		for _, unrouted := range unroutedNames(d, []ingress.Route{d}, &target.Target{ServerName: "vault-active.vault.svc"}) {
			seen, err := requestWithSNI(t.Context(), c.routeDial, unrouted, publicHost)
			if err != nil {
				t.Fatalf("%s, %q: %v", name, unrouted, err)
			}
			if err := mismatch(t, seen, hideVault("route", unrouted, own)); err != nil {
				failed = err
			}
		}
		testutil.WantError(t, "a route that "+name, failed, c.want)
	}
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	if _, err := requestWithSNI(t.Context(), to(closed.Addr().String()), "", publicHost); !isUnreachable(err) {
		t.Errorf("a closed port: %v", err)
	}
}

// Names that any route serves are excluded.
func TestUnroutedNames(t *testing.T) {
	one := ingress.Route{Host: publicHost}
	star := ingress.Route{Host: "*.example.org"}
	deep := ingress.Route{Host: "*.example.org", AnyDepth: true}
	vault := &target.Target{ServerName: "inside.example.org"}
	for name, c := range map[string]struct {
		all  []ingress.Route
		want []string
	}{
		"one host":      {[]ingress.Route{one}, []string{"", "unknown.invalid", "x." + publicHost, "localhost", "inside.example.org"}},
		"a wildcard":    {[]ingress.Route{one, star}, []string{"", "unknown.invalid", "x." + publicHost, "localhost"}},
		"of any depth":  {[]ingress.Route{deep}, []string{"", "unknown.invalid", "localhost"}},
		"another's own": {[]ingress.Route{one, {Host: "inside.example.org"}}, []string{"", "unknown.invalid", "x." + publicHost, "localhost"}},
	} {
		if got := unroutedNames(one, c.all, vault); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Vault's responses are recognized even if it has no certificate.
func TestContentIsFoundWithoutACertificateToCompare(t *testing.T) {
	_, server := fakeVault(t, publicHost)
	edge, _ := certified(t, time.Hour, "edge.example.org")
	seen, err := requestWithSNI(t.Context(), terminating(t, edge, server), "edge.example.org", publicHost)
	if err != nil {
		t.Fatal(err)
	}
	testutil.WantError(t, "Vault behind an edge", mismatch(t, seen, hideVault("route", "edge.example.org", nil)), "reached Vault")
}

// A layer 4 load balancer passes every name through and is dedicated to Vault. A controller that does the same is
// shared.
func TestPassesAll(t *testing.T) {
	vault, server := fakeVault(t, publicHost)
	own := shownBy(t, vault, publicHost)
	edge, _ := certified(t, time.Hour, publicHost)
	fromSpec := func(dialer dial) ingress.Route {
		d := ingress.Told(publicHost, "192.0.2.9")
		d.Entries[0].DialTLS = dialer
		return d
	}
	ofACluster, _ := routeThrough(passthrough(t, "", vault))
	for name, c := range map[string]struct {
		route ingress.Route
		want  bool
	}{
		"a load balancer":                 {fromSpec(passthrough(t, "", vault)), true},
		"one that knows the host":         {fromSpec(passthrough(t, publicHost, vault)), false},
		"one that ends TLS":               {fromSpec(terminating(t, edge, server)), false},
		"a controller that passes all on": {ofACluster, false},
		"a route without entry points":    {ingress.Route{Host: publicHost}, false},
	} {
		if got, err := passesAll(t.Context(), c.route, own); err != nil || got != c.want {
			t.Errorf("%s passes all on: %t (%v), want %t", name, got, err, c.want)
		}
	}
	if got, err := passesAll(t.Context(), fromSpec(vault), nil); err != nil || got {
		t.Errorf("without TLS there is nothing to pass on: %t (%v)", got, err)
	}
}
