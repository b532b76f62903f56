package target

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Endpoint is an address to which a Service routes clients.
type Endpoint struct {
	Service, Address string
	// Pod is the Vault pod with this address. Its name is empty if there is none.
	Pod corev1.Pod
}

// ActiveEndpoints returns the ready endpoints of the active Service, sorted by address. The pod of each endpoint is
// found by its address, because an outdated EndpointSlice may name a pod whose address has changed.
func (t *Target) ActiveEndpoints(ctx context.Context) ([]Endpoint, error) {
	if t.ActiveService == "" {
		return nil, fmt.Errorf("no Service in namespace %s selects the Vault pods: create one, or set services.active in the --target file", t.Namespace)
	}
	return t.Endpoints(ctx, t.ActiveService)
}

// Endpoints is like [Target.ActiveEndpoints] for any Service in Vault's namespace.
func (t *Target) Endpoints(ctx context.Context, service string) ([]Endpoint, error) {
	list, err := t.Client.DiscoveryV1().EndpointSlices(t.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: discoveryv1.LabelServiceName + "=" + service,
	})
	if err != nil {
		return nil, fmt.Errorf("listing the EndpointSlices of Service %s: %w", service, err)
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	owners := map[string]corev1.Pod{}
	for _, p := range pods {
		if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue // its address may have been reassigned
		}
		for _, ip := range p.Status.PodIPs {
			owners[ip.IP] = p
		}
	}
	var endpoints []Endpoint
	for _, address := range readyIn(list.Items) {
		endpoints = append(endpoints, Endpoint{Service: service, Address: address, Pod: owners[address]})
	}
	return endpoints, nil
}

// readyIn returns the addresses of the ready endpoints. As the API specifies, an unset condition means ready.
func readyIn(endpointSlices []discoveryv1.EndpointSlice) []string {
	var ready []string
	for _, s := range endpointSlices {
		for _, e := range s.Endpoints {
			if e.Conditions.Ready == nil || *e.Conditions.Ready {
				ready = append(ready, e.Addresses...)
			}
		}
	}
	slices.Sort(ready)
	return slices.Compact(ready)
}
