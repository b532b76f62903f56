package kube

import (
	"context"
	"fmt"
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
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
