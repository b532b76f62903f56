package kube

import (
	"context"
	"fmt"
	"net/netip"

	discoveryv1 "k8s.io/api/discovery/v1"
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
	list, err := client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=kubernetes"})
	if err != nil {
		return nil, fmt.Errorf("listing the endpoints of Service default/kubernetes: %w", err)
	}
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			for _, ip := range endpoint.Addresses {
				for _, port := range slice.Ports {
					if port.Port != nil {
						add(ip, *port.Port)
					}
				}
			}
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("cannot allow traffic to the API server: Service default/kubernetes has no address")
	}
	return out, nil
}
