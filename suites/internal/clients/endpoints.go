package clients

import (
	"cmp"
	"context"
	"fmt"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// endpoint is one port of a ready endpoint of a Service.
type endpoint struct {
	pod      string // empty if the endpoint is not a pod
	portName string
	port     int
}

func (v *Vault) readyEndpoints(ctx context.Context, namespace, service string) ([]endpoint, error) {
	list, err := v.Client.DiscoveryV1().EndpointSlices(namespace).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service})
	if err != nil {
		return nil, fmt.Errorf("listing the endpoints of Service %s/%s: %w", namespace, service, err)
	}
	var ready []endpoint
	for _, slice := range list.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready {
				continue
			}
			pod := ""
			if e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
				pod = e.TargetRef.Name
			}
			for _, port := range slice.Ports {
				ready = append(ready, endpoint{pod, *cmp.Or(port.Name, new("")), int(*cmp.Or(port.Port, new(int32)))})
			}
		}
	}
	return ready, nil
}
