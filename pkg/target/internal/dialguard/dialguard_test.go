package dialguard

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	ktesting "k8s.io/client-go/testing"
)

// offline is a guard that records lookups and connections instead of sending packets.
type offline struct {
	*Guard
	api              *fake.Clientset
	lookedUp, dialed []string
}

func newOffline(config *rest.Config, namespace string) *offline {
	pod := func(name, ip string, hostNetwork bool) *corev1.Pod {
		return &corev1.Pod{
			Namespace: "vault", Name: name,
			Spec: corev1.PodSpec{HostNetwork: hostNetwork}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: ip}}},
		}
	}
	o := &offline{api: fake.NewClientset(
		&corev1.Namespace{Name: "box", Labels: map[string]string{SandboxLabel: "box"}},
		&networkingv1.ServiceCIDR{Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{"10.96.0.0/16"}}},
		&corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{"10.244.1.0/24"}}},
		&corev1.Service{Namespace: "vault", Name: "api", Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.1.0.7"}}},
		pod("vault-0", "10.2.0.7", false), pod("proxy", "172.18.0.3", true),
	)}
	o.Guard = New(config, o.api, namespace)
	records := map[string][]string{
		"lb.example.org": {"::ffff:192.0.2.9"}, "localhost": {"127.0.0.1"}, "mixed.example.org": {"192.0.2.9", "169.254.0.9"},
		"pod.example.org": {"10.244.1.9"}, "store.keys.svc": {"10.96.0.9"},
	}
	o.Lookup = func(_ context.Context, host string) (ips []netip.Addr, err error) {
		o.lookedUp = append(o.lookedUp, host)
		for _, ip := range records[host] {
			ips = append(ips, netip.MustParseAddr(ip))
		}
		if ips == nil {
			err = errors.New("no such host")
		}
		return ips, err
	}
	o.Connect = func(_ context.Context, address netip.AddrPort) (net.Conn, error) {
		o.dialed = append(o.dialed, address.String())
		return nil, nil
	}
	return o
}

func (o *offline) wantRefused(t *testing.T, address, reason string) {
	t.Helper()
	if _, err := o.Dial(t.Context(), address); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), reason) || len(o.dialed) > 0 {
		t.Errorf("%s: got %v and connections to %q, want a refusal with %q", address, err, o.dialed, reason)
	}
}

func (o *offline) wantDialed(t *testing.T, address, resolved string) {
	t.Helper()
	if _, err := o.Dial(t.Context(), address); err != nil || !slices.Equal(o.dialed, []string{resolved}) {
		t.Errorf("%s: got %v and connections to %q, want one to %s", address, err, o.dialed, resolved)
	}
	o.dialed = nil
}

func TestRefusedAddresses(t *testing.T) {
	for address, reason := range map[string]string{
		"127.0.0.1:443": "loopback", "[::1]:443": "loopback", "[::ffff:127.0.0.1]:443": "loopback", "0.0.0.0:443": "loopback", "localhost:443": "loopback",
		"169.254.0.9:80": "link-local", "[fe80::9%eth0]:80": "link-local", "[64:ff9b::a9fe:9]:80": "link-local", "mixed.example.org:443": "link-local",
		"[fd00:ec2::254]:80": "metadata", "224.0.0.9:443": "not a unicast", ":443": "empty", "unix:/run/store.sock": "not a number", "192.0.2.9": "not host:port",
		"10.96.3.4:443": "the Service network", "10.1.0.7:443": "Service vault/api",
		"10.244.1.9:443": "the pod network", "pod.example.org:443": "the pod network", "10.2.0.7:443": "pod vault/vault-0",
	} {
		newOffline(nil, "vault").wantRefused(t, address, reason)
	}
}

func TestClusterNamesAndSandboxNamesAreNotLookedUp(t *testing.T) {
	for _, c := range []struct{ namespace, address, reason string }{
		{"vault", "store.keys.svc:443", "only inside the cluster"},
		{"vault", "Store.Keys.SVC.cluster.local.:443", "only inside the cluster"},
		{"box", "lb.example.org:443", "manifests"},
		{"box", "192.0.2.9:443", "manifests"},
	} {
		o := newOffline(nil, c.namespace)
		if o.wantRefused(t, c.address, c.reason); len(o.lookedUp) > 0 {
			t.Errorf("%s: looked up %q", c.address, o.lookedUp)
		}
	}
}

func TestOtherAddressesAreLoggedAndThenDialed(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	o := newOffline(nil, "vault")
	connect := o.Connect
	o.Connect = func(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
		if n := strings.Count(log.String(), "ip="+address.Addr().String()); n != 1 {
			t.Errorf("%s was logged %d times before the connection, want once", address, n)
		}
		return connect(ctx, address)
	}
	o.wantDialed(t, "lb.example.org:443", "192.0.2.9:443")
	o.wantDialed(t, "172.18.0.3:443", "172.18.0.3:443") // a node
	o.wantDialed(t, "172.18.0.9:443", "172.18.0.9:443") // a container on kind's Docker network
	o.api.ClearActions()
	if o.wantDialed(t, "lb.example.org:443", "192.0.2.9:443"); len(o.api.Actions()) > 0 {
		t.Errorf("reconnecting sent %d API requests", len(o.api.Actions()))
	}
	if _, err := o.Dial(t.Context(), "unknown.example.org:443"); err == nil || errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want the resolver's error", err)
	}
}

func TestUserWithPermissionsInOneNamespace(t *testing.T) {
	o := newOffline(nil, "vault")
	o.api.PrependReactor("*", "*", func(a ktesting.Action) (bool, runtime.Object, error) {
		return a.GetNamespace() == "", nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("denied"))
	})
	o.wantRefused(t, "10.1.0.7:443", "Service vault/api")
	o.wantRefused(t, "10.2.0.7:443", "pod vault/vault-0")
	o.wantDialed(t, "192.0.2.9:443", "192.0.2.9:443")
}

func TestAPIErrorRefusesUntilTheAPIRecovers(t *testing.T) {
	for _, resource := range []string{"namespaces", "servicecidrs", "nodes", "services", "pods"} {
		o, failing := newOffline(nil, "vault"), true
		o.api.PrependReactor("*", resource, func(ktesting.Action) (bool, runtime.Object, error) {
			return failing, nil, errors.New("timeout")
		})
		o.wantRefused(t, "192.0.2.9:443", "could not be verified")
		failing = false
		o.wantDialed(t, "192.0.2.9:443", "192.0.2.9:443")
	}
}

func TestPodMayDialTheServicesOfItsOwnCluster(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
	t.Setenv("KUBERNETES_SERVICE_PORT", "443")
	own := newOffline(&rest.Config{Host: "https://10.96.0.1:443"}, "vault")
	own.wantDialed(t, "store.keys.svc:443", "10.96.0.9:443")
	own.wantRefused(t, "169.254.0.9:80", "link-local")
	newOffline(&rest.Config{Host: "https://other.example.org"}, "vault").wantRefused(t, "10.96.0.9:443", "the Service network")
}
