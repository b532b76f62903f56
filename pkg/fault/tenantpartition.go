package fault

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// TenantPartition blocks traffic in both directions between Vault pods and the API server of a tenant
// cluster. Packets are dropped silently, as in a network failure. Peers, the key store, clients and
// Vault's own API server are not affected.
//
// A NetworkPolicy cannot do this: policies only add allowed traffic, and removing one does not close
// existing connections.
type TenantPartition struct {
	Env  *Env
	Pods []string
	// Server is the URL at which Vault reaches the tenant's API server. Its host must be an IP address.
	Server string
	// Duration is the time after which the partition ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "tenant-partition".
func (f *TenantPartition) Kind() string { return "tenant-partition" }

// Target returns the pod names and the API server's URL.
func (f *TenantPartition) Target() string {
	return fmt.Sprintf("%s from %s", strings.Join(f.Pods, ", "), f.Server)
}

func (*TenantPartition) Terminates(corev1.Pod) bool { return false }

// Inject creates a NetworkChaos for the API server's address and waits until Chaos Mesh reports that it is
// applied to every pod. The witness needs packets to be dropped, so the caller should keep logging in
// during the fault.
func (f *TenantPartition) Inject(ctx context.Context) (Injected, error) {
	if len(f.Pods) == 0 {
		return nil, fmt.Errorf("%w: there is no pod to partition from the tenant's API server", ErrUnavailable)
	}
	address, err := f.address(ctx)
	if err != nil {
		return nil, err
	}
	return asInjected(f.Env.isolate(ctx, "tenant", f.Pods, []string{address}, f.Duration))
}

// address returns the tenant API server's address. It rejects Vault's own API server, because blocking that is a
// different fault.
func (f *TenantPartition) address(ctx context.Context) (string, error) {
	server, err := url.Parse(f.Server)
	if err != nil {
		return "", fmt.Errorf("%w: %q is not a valid API server URL", ErrUnavailable, f.Server)
	}
	ip := net.ParseIP(server.Hostname())
	if ip == nil {
		return "", fmt.Errorf("%w: Vault reaches the tenant's API server as %q, but a partition requires an IP address",
			ErrUnavailable, server.Hostname())
	}
	own, err := f.Env.APIServerAddresses(ctx)
	if err != nil {
		return "", err
	}
	for _, each := range own {
		if ip.Equal(net.ParseIP(each)) {
			return "", fmt.Errorf("%w: %s is the API server of Vault's own cluster, not of a tenant cluster", ErrUnavailable, each)
		}
	}
	return ip.String(), nil
}
