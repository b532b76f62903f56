package target

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Endpoint is an address to which a Service routes clients.
type Endpoint = kube.Endpoint

// ActiveEndpoints returns the ready endpoints of the active Service, sorted by address. The pod of each endpoint is
// found by its address, because an outdated EndpointSlice may name a pod whose address has changed.
func (t *Target) ActiveEndpoints(ctx context.Context) ([]Endpoint, error) {
	if t.ActiveService == "" {
		return nil, fmt.Errorf("no Service in namespace %s selects the Vault pods: "+
			"create one, or set services.active in the --target file", t.Namespace)
	}
	return t.Endpoints(ctx, t.ActiveService)
}

// Endpoints is like [Target.ActiveEndpoints] for any Service in Vault's namespace.
func (t *Target) Endpoints(ctx context.Context, service string) ([]Endpoint, error) {
	listed, err := kube.EndpointSlices(ctx, t.Client, t.Namespace, service)
	if err != nil {
		return nil, err
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	return kube.ReadyEndpoints(listed, pods), nil
}

// ActiveServices returns the Services that must route only to the active pod: those that select the active label, the
// one that routes by readiness, and those named *-active that lead to this Vault, because clients choose a Service by
// its name.
func (t *Target) ActiveServices(ctx context.Context) (names []string, err error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	services, err := t.Services(ctx)
	if err != nil {
		return nil, err
	}
	for _, service := range services {
		eligible := 0
		for _, pod := range pods {
			if kube.ServiceSelects(&service, t.asActive(pod.Labels)) {
				eligible++
			}
		}
		named := strings.HasSuffix(service.Name, "-active")
		leadsHere := eligible > 0
		if named && len(service.Spec.Selector) == 0 {
			endpoints, err := t.Endpoints(ctx, service.Name)
			if err != nil {
				return nil, err
			}
			leadsHere = slices.ContainsFunc(endpoints, func(e Endpoint) bool { return e.Pod.Name != "" })
		}
		// A Service for one pod or one zone is empty while a pod elsewhere is active.
		byLabel := service.Spec.Selector[t.ActiveLabel] == "true" && eligible == len(pods)
		discovered := (t.activeRoute || t.routesByReadiness()) && service.Name == t.ActiveService
		if discovered || (leadsHere && (named || byLabel)) {
			names = append(names, service.Name)
		}
	}
	return names, nil
}
