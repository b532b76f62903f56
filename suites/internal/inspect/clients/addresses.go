package clients

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// Ownership indicates whether a client uses the Vault under test.
type Ownership int

const (
	// Unclear means that the client's address is not a known address of this Vault, but may lead to it.
	Unclear Ownership = iota
	// Ours means that the client uses this Vault.
	Ours
	// Other means that the client uses another Service of the cluster.
	Other
)

// addresses caches the addresses of Vault that are not the names of its Services.
type addresses struct {
	once   sync.Once
	hosts  []string
	routes []ingress.Route
	err    error
}

// owns decides whether a client in a namespace that connects to address uses this Vault.
func (v *Vault) owns(ctx context.Context, address, namespace string) Ownership {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Hostname() == "" {
		return Unclear
	}
	host := strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	labels := strings.Split(host, ".")
	qualified := slices.Index(labels, "svc")
	if qualified >= 2 {
		labels = labels[:qualified]
	}
	// The forms are SERVICE, POD.SERVICE, and each of them followed by the namespace.
	last, services := len(labels)-1, v.services()
	switch {
	case last >= 1 && last <= 2 && labels[last] == v.Namespace && slices.Contains(services, labels[last-1]),
		qualified < 2 && last <= 1 && namespace == v.Namespace && slices.Contains(services, labels[last]):
		return Ours
	case qualified >= 2 && (strings.HasSuffix(host, ".svc") || strings.HasSuffix(host, ".local")):
		return Other
	}
	v.addresses.once.Do(func() { v.findAddresses(ctx) })
	if slices.Contains(v.addresses.hosts, host) || slices.ContainsFunc(v.addresses.routes, func(d ingress.Route) bool { return d.Serves(host) }) {
		return Ours
	}
	return Unclear
}

func (v *Vault) services() []string {
	return append([]string{v.ActiveService, v.HeadlessService}, v.ClientServices...)
}

// AddressError returns the failed requests that may have left a client of this Vault Unclear.
func (v *Vault) AddressError(ctx context.Context) error {
	v.addresses.once.Do(func() { v.findAddresses(ctx) })
	return v.addresses.err
}

func (v *Vault) findAddresses(ctx context.Context) {
	a := &v.addresses
	for _, in := range v.Ingress {
		a.hosts = append(a.hosts, strings.ToLower(in.Host))
	}
	if all, err := v.Services(ctx); err != nil {
		a.err = err
	} else {
		for _, s := range slices.DeleteFunc(all, func(s corev1.Service) bool { return !slices.Contains(v.services(), s.Name) }) {
			a.hosts = slices.Concat(a.hosts, s.Spec.ClusterIPs, s.Spec.ExternalIPs)
			for _, balancer := range s.Status.LoadBalancer.Ingress {
				a.hosts = append(a.hosts, balancer.IP, balancer.Hostname)
			}
		}
	}
	discovered, err := ingress.To(ctx, v.Target)
	a.routes, a.err = slices.Concat(discovered.Doors, discovered.Plain), errors.Join(a.err, err)
	for _, why := range discovered.Hidden {
		a.err = errors.Join(a.err, errors.New(why))
	}
}
