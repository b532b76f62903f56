package clients

import (
	"cmp"
	"context"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// endpoint is one port of a ready endpoint of a Service.
type endpoint struct {
	pod      string // empty if the endpoint is not a pod
	portName string
	port     int
}

func (v *Vault) readyEndpoints(ctx context.Context, namespace, service string) ([]endpoint, error) {
	list, err := kube.EndpointSlices(ctx, v.Client, namespace, service)
	if err != nil {
		return nil, err
	}
	var ready []endpoint
	for _, slice := range list {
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
