package kube

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
)

// sliceController maintains the EndpointSlices of a Service from its selector.
const sliceController = "endpointslice-controller.k8s.io"

// Endpoint is a ready address of a Service.
type Endpoint struct {
	Service, Address string
	// Pod has this address. Its name is empty if none does.
	Pod corev1.Pod
	// Name is the name of Pod. Without one, it is that of the deleted pod to which the slice refers, or else Address.
	Name string
	// StraySlice is the EndpointSlice that lists the address, unless it follows the Service's selector.
	StraySlice string
}

// EndpointSlices lists the EndpointSlices of a Service.
func EndpointSlices(ctx context.Context, client kubernetes.Interface, namespace, service string) ([]discoveryv1.EndpointSlice, error) {
	ofService := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service}
	list, err := client.DiscoveryV1().EndpointSlices(namespace).List(ctx, ofService)
	if err != nil {
		return nil, fmt.Errorf("listing the endpoints of Service %s/%s: %w", namespace, service, err)
	}
	return list.Items, nil
}

// ReadyEndpoints returns the ready endpoints of a Service's slices, sorted by address. It finds their pods by address,
// because a slice may name no pod, or one whose address has changed.
func ReadyEndpoints(all []discoveryv1.EndpointSlice, pods []corev1.Pod) []Endpoint {
	owners, addressed := map[string]corev1.Pod{}, map[string]bool{}
	for _, pod := range pods {
		if PodEnded(&pod) {
			continue // its address may have been reassigned
		}
		for _, ip := range pod.Status.PodIPs {
			owners[ip.IP] = pod
			addressed[pod.Name] = true
		}
	}
	ready := map[string]Endpoint{}
	for _, slice := range all {
		for _, listed := range slice.Endpoints {
			if listed.Conditions.Ready != nil && !*listed.Conditions.Ready { // the API defines nil as ready
				continue
			}
			deleted := ""
			if ref := listed.TargetRef; ref != nil && ref.Kind == "Pod" && !addressed[ref.Name] {
				deleted = ref.Name
			}
			for _, address := range listed.Addresses {
				e := Endpoint{Address: address, Pod: owners[address], StraySlice: ready[address].StraySlice}
				e.Service = slice.Labels[discoveryv1.LabelServiceName]
				e.Name = cmp.Or(e.Pod.Name, deleted, address)
				if slice.Labels[discoveryv1.LabelManagedBy] != sliceController {
					e.StraySlice = slice.Name
				}
				ready[address] = e
			}
		}
	}
	return slices.SortedFunc(maps.Values(ready), func(a, b Endpoint) int { return cmp.Compare(a.Address, b.Address) })
}

// Backends returns every address of a Service's endpoints, ready or not, with each of its ports. NetworkPolicies match
// these, not the cluster IP.
func Backends(ctx context.Context, client kubernetes.Interface, namespace, service string) (backends []netip.AddrPort, err error) {
	all, err := EndpointSlices(ctx, client, namespace, service)
	for _, slice := range all {
		for _, endpoint := range slice.Endpoints {
			for _, address := range endpoint.Addresses {
				ip, _ := netip.ParseAddr(address) // kube-proxy ignores host names too
				for _, port := range slice.Ports {
					if port.Port != nil && ip.IsValid() {
						backends = append(backends, netip.AddrPortFrom(ip, uint16(*port.Port)))
					}
				}
			}
		}
	}
	return backends, err
}

// ServiceSelects reports whether a Service selects a pod in its namespace that has these labels. A Service without a
// selector selects no pod.
func ServiceSelects(s *corev1.Service, pod labels.Set) bool {
	return len(s.Spec.Selector) > 0 && labels.SelectorFromSet(s.Spec.Selector).Matches(pod)
}
