package kube

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// APIServers returns the addresses at which pods reach the Kubernetes API. It includes both the Service and its
// endpoints, because network plugins differ in whether they enforce policies before or after DNAT.
func APIServers(ctx context.Context, client kubernetes.Interface) ([]netip.AddrPort, error) {
	service, err := client.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, "kubernetes", metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading Service default/kubernetes: %w", err)
	}
	var out []netip.AddrPort
	add := func(ip string, port int32) {
		if addr, err := netip.ParseAddr(ip); err == nil {
			out = append(out, netip.AddrPortFrom(addr.Unmap(), uint16(port)))
		}
	}
	for _, ip := range service.Spec.ClusterIPs {
		for _, port := range service.Spec.Ports {
			add(ip, port.Port)
		}
	}
	backends, err := Backends(ctx, client, metav1.NamespaceDefault, "kubernetes")
	if err != nil {
		return nil, err
	}
	for _, backend := range backends {
		add(backend.Addr().String(), int32(backend.Port()))
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("cannot allow traffic to the API server: Service default/kubernetes has no address")
	}
	return out, nil
}

// APIServerEgress returns the NetworkPolicy rules that allow the API server's ports. A replaced control plane gets new
// addresses from the same network, so a private address stands for its /16, or its /48 with IPv6. A public address is
// allowed by itself, because its neighbors belong to strangers.
func APIServerEgress(servers []netip.AddrPort) (rules []any) {
	seen := map[netip.AddrPort]bool{}
	for _, server := range servers {
		addr := server.Addr().Unmap()
		bits := addr.BitLen()
		switch {
		case IsPrivate(addr) && addr.Is4():
			bits = 16
		case IsPrivate(addr):
			bits = 48
		}
		network := netip.PrefixFrom(addr, bits).Masked()
		key := netip.AddrPortFrom(network.Addr(), server.Port())
		if !seen[key] {
			rules = append(rules, TCPEgress(network.String(), server.Port()))
		}
		seen[key] = true
	}
	return rules
}

// sharedAddressSpace (RFC 6598) is allowed in the networks of Google Cloud and AWS.
var sharedAddressSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether an address is from a range that is not routed on the internet.
func IsPrivate(addr netip.Addr) bool { return addr.IsPrivate() || sharedAddressSpace.Contains(addr) }

// ServerVersion returns the API server's Kubernetes version. It times out after 10 s.
func ServerVersion(ctx context.Context, c *rest.Config) (*version.Info, error) {
	c = rest.CopyConfig(c)
	c.Timeout = 10 * time.Second
	client, err := kubernetes.NewForConfig(c)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", c.Host, err)
	}
	v, err := client.Discovery().ServerVersion()
	if err != nil {
		return nil, fmt.Errorf("cannot reach the API server at %s: check that the cluster is running and reachable from this machine: %w", c.Host, err)
	}
	return v, ctx.Err()
}
