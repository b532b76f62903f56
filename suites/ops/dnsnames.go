package ops

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// dnsNames models the cluster DNS records of one namespace, based on its pods, Services and EndpointSlices.
type dnsNames struct {
	namespace string
	pods      []corev1.Pod
	services  []string
	endpoints map[string][]discoveryv1.Endpoint // by Service
}

func dnsOf(ctx context.Context, t *target.Target) (dnsNames, error) {
	names := dnsNames{namespace: t.Namespace, endpoints: map[string][]discoveryv1.Endpoint{}}
	var err error
	if names.pods, err = t.Pods(ctx); err != nil {
		return names, err
	}
	services, err := t.Services(ctx)
	if err != nil {
		return names, err
	}
	for _, s := range services {
		names.services = append(names.services, s.Name)
	}
	all, err := t.Client.DiscoveryV1().EndpointSlices(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return names, fmt.Errorf("listing the EndpointSlices in namespace %s: %w", t.Namespace, err)
	}
	for _, s := range all.Items {
		service := s.Labels[discoveryv1.LabelServiceName]
		names.endpoints[service] = append(names.endpoints[service], s.Endpoints...)
	}
	return names, nil
}

func (n dnsNames) isPod(name string) bool {
	return slices.ContainsFunc(n.pods, func(p corev1.Pod) bool { return p.Name == name })
}

// errExternalHost means that an address is outside the namespace, so it cannot be resolved.
var errExternalHost = errors.New("the host is outside Vault's namespace")

// checkResolves verifies that a HOST:PORT address resolves to the pod named id, or to any pod if id is not a pod name.
func (n dnsNames) checkResolves(id, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("address %q is not in HOST:PORT format", address)
	}
	ips, err := n.lookUp(host)
	if err != nil {
		return fmt.Errorf("address %s: %w", address, err)
	}
	isPod := n.isPod(id)
	for _, p := range n.pods {
		for _, ip := range p.Status.PodIPs {
			if slices.Contains(ips, ip.IP) && (!isPod || p.Name == id) {
				return nil
			}
		}
	}
	if !isPod {
		return fmt.Errorf("address %s: %w", address, errExternalHost)
	}
	return fmt.Errorf("address %s resolves to %s, which is not the IP address of the pod with that name", address, strings.Join(ips, ", "))
}

// lookUp resolves a name as DNS would for a pod of the namespace.
func (n dnsNames) lookUp(host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	labels := strings.Split(strings.TrimSuffix(host, "."), ".")
	here := func(rest []string) bool {
		return len(rest) == 0 || rest[0] == n.namespace && (len(rest) == 1 || rest[1] == "svc")
	}
	var ips []string
	switch {
	case slices.Contains(n.services, labels[0]) && here(labels[1:]):
		ips = addresses(n.endpoints[labels[0]], "")
	case len(labels) > 1 && slices.Contains(n.services, labels[1]) && here(labels[2:]):
		ips = addresses(n.endpoints[labels[1]], labels[0])
	case len(labels) == 1, here(labels[1:]), len(labels) > 2 && here(labels[2:]):
		return nil, fmt.Errorf("the name does not resolve: no matching Service exists in namespace %s", n.namespace)
	default:
		return nil, errExternalHost
	}
	if len(ips) == 0 {
		return nil, errors.New("the name does not resolve: the Service has no matching endpoint")
	}
	return ips, nil
}

// addresses returns the IPs of the endpoints with the given hostname, or of all endpoints if hostname is empty.
func addresses(endpoints []discoveryv1.Endpoint, hostname string) (ips []string) {
	for _, e := range endpoints {
		if hostname == "" || e.Hostname != nil && *e.Hostname == hostname {
			ips = append(ips, e.Addresses...)
		}
	}
	return ips
}
