package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// ErrKeyServiceUnknown means that the addresses of the service behind Vault's auto-unseal are not known.
var ErrKeyServiceUnknown = errors.New("Vault's configuration does not specify the key service of its seal as a Service or an IP address")

// StandInSuffix is appended to the name of a sandbox's namespace for the namespace of the services that replace its
// key service and its database.
const StandInSuffix = "-stand-ins"

// AutoUnseal reports whether a key service unseals Vault: a KMS, an HSM or another Vault.
func (t Traits) AutoUnseal() bool { return t.Seal != "" && t.Seal != "shamir" }

// KeyService returns the host name and the IP addresses at which Vault reaches the key service of its seal.
func (t *Target) KeyService(ctx context.Context, seal string) (host string, addresses []string, err error) {
	template, err := t.Template(ctx)
	if err != nil {
		return "", nil, err
	}
	host = keyServiceHost(seal, t.settingsOf(ctx, template.Spec), template.Spec, t.Container)
	if seal == "gcpckms" && t.SidecarContainer != "" { // the stack on kind
		for _, alias := range template.Spec.HostAliases {
			if slices.Contains(alias.Hostnames, custody.KMSHost) {
				return custody.KMSHost, []string{alias.IP}, nil
			}
		}
	}
	if ip, err := netip.ParseAddr(host); err == nil && !ip.IsLoopback() {
		return host, []string{host}, nil
	}
	parts := append(strings.Split(host, "."), t.Namespace)
	if host == "" || len(parts) > 3 && parts[2] != "svc" {
		return host, nil, ErrKeyServiceUnknown
	}
	service, err := t.Client.CoreV1().Services(parts[1]).Get(ctx, parts[0], metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return host, nil, ErrKeyServiceUnknown
	}
	if err != nil {
		return host, nil, fmt.Errorf("reading the Service of the key service %s: %w", host, err)
	}
	endpointSlices, err := kube.EndpointSlices(ctx, t.Client, service.Namespace, service.Name)
	if err != nil {
		return host, nil, fmt.Errorf("the key service %s: %w", host, err)
	}
	addresses = slices.DeleteFunc(service.Spec.ClusterIPs, func(a string) bool { return a == corev1.ClusterIPNone })
	for _, e := range kube.ReadyEndpoints(endpointSlices, nil) {
		addresses = append(addresses, e.Address)
	}
	if len(addresses) == 0 {
		return host, nil, ErrKeyServiceUnknown
	}
	return host, addresses, nil
}

// keyServiceHost reads the host from the seal stanza or from the container's environment; empty if neither has it.
func keyServiceHost(seal string, s settings, spec corev1.PodSpec, container string) string {
	stanza, _ := s.Seals.OfType(seal).Last()
	var address string
	switch seal {
	case "transit":
		address = cmp.Or(stanza.Attributes["address"], podspec.LiteralVariable(kube.Container(spec, container), "VAULT_ADDR"))
	case "awskms":
		address = cmp.Or(podspec.LiteralVariable(kube.Container(spec, container), "AWS_KMS_ENDPOINT"), stanza.Attributes["endpoint"])
	}
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
