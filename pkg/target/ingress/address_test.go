package ingress

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
)

// offlineGuard sends no packet. It resolves every name to a link-local address.
func (c *cluster) offlineGuard() *dialguard.Guard {
	guard := dialguard.New(nil, c.client, "vault")
	guard.Lookup = func(context.Context, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("169.254.0.9")}, nil
	}
	guard.Connect = func(_ context.Context, address netip.AddrPort) (net.Conn, error) {
		c.dialed = append(c.dialed, address.String())
		return nil, nil
	}
	return guard
}

func TestDiscoveredAddressesAreGuarded(t *testing.T) {
	for _, test := range []struct {
		address string
		sandbox bool
		dialed  []string
	}{
		{"192.0.2.9", false, []string{"192.0.2.9:80"}}, {"192.0.2.9", true, nil},
		{"127.0.0.1", false, nil}, {"169.254.0.9", false, nil}, {"lb.example.org", false, nil},
	} {
		namespace := &corev1.Namespace{Name: "vault"}
		if test.sandbox {
			namespace.Labels = map[string]string{dialguard.SandboxLabel: "vault"}
		}
		ingress := ingressTo("vault", "vault-active", "vault.example.org", func(i *networkingv1.Ingress) {
			i.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{Hostname: test.address}}
		})
		others := strings.NewReplacer("MODE", "Passthrough", "PARENT", "edge", "vault.apps.example.org", test.address,
			"name: edge}\n", "name: edge}\n  status: {addresses: [{value: "+test.address+"}]}\n").Replace(gatewayObjects + openShiftRoute)
		c := clusterOf(t, []runtime.Object{namespace, ingress}, objectsIn(t, others)...)
		routes := c.discover(t).Doors
		if len(routes) != 3 {
			t.Fatalf("found %+v, want an Ingress, a Route and a TLSRoute", routes)
		}
		for i, d := range Dialable(t.Context(), routes) {
			if len(d.Entries) != len(test.dialed) || len(d.NotDialed) != 1-len(test.dialed) || len(c.dialed) > 0 {
				t.Errorf("%+v: %s has %d entries, refusals %q and connections %q", test, d.Object, len(d.Entries), d.NotDialed, c.dialed)
			}
			// The guard also applies to a caller that does not use Dialable.
			if _, err := routes[i].Entries[0].DialHTTP(t.Context()); errors.Is(err, ErrNotDialed) != (test.dialed == nil) || !slices.Equal(c.dialed, test.dialed) {
				t.Errorf("%+v: %s: got %v and connections %q", test, d.Object, err, c.dialed)
			}
			c.dialed = nil
		}
	}
}

func TestAddressFromTheTargetFileIsNotGuarded(t *testing.T) {
	if d := Dialable(t.Context(), []Route{Told("vault.example.org", "127.0.0.1:8443")})[0]; len(d.Entries) != 1 || d.NotDialed != nil {
		t.Errorf("got %+v", d)
	}
}
