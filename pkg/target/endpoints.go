package target

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Endpoint is an address that a Service leads clients to.
type Endpoint struct {
	Service, Address string
	// Pod is the Vault pod that has the address. It has no name if none does.
	Pod corev1.Pod
}

// ActiveEndpoints returns the ready endpoints of the Service of the active pod, in the order of
// their addresses. The owner of an address is looked up among the pods: an EndpointSlice that lags
// behind still names a pod that has got another address since.
func (t *Target) ActiveEndpoints(ctx context.Context) ([]Endpoint, error) {
	if t.ActiveService == "" {
		return nil, fmt.Errorf("no Service of namespace %s selects the Vault pods: make one, or name it in a file with -target", t.Namespace)
	}
	return t.Endpoints(ctx, t.ActiveService)
}

// Endpoints is ActiveEndpoints for any Service in Vault's namespace.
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
			continue // another pod may have got its address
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

// readyIn collects the addresses of ready endpoints. A condition that is not set means ready, by
// the API's rules.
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
