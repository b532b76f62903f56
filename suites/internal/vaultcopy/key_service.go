package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// errShared means that a copy that may reach the key service could reach other services too.
var errShared = errors.New("the address of the key service is shared with other services, in which a copy could revoke live credentials")

// keyService is the only destination outside the copy that an auto-unsealed copy may reach.
type keyService struct {
	kind, scheme, host string
	port               int32
	// ips replace DNS for host.
	ips  []netip.Addr
	rule networkingv1.NetworkPolicyEgressRule
	// proxied are the host names that the proxy allows; nil if a copy connects to ips.
	proxied []string
}

// findKeyService resolves the address of a seal. given are the IP addresses from --seal-address.
func findKeyService(ctx context.Context, t *target.Target, s *seal, given []netip.Addr) (*keyService, error) {
	if s.hosts != nil {
		if len(given) > 0 {
			return nil, fmt.Errorf("--seal-address does not apply to seal %s, whose hosts a proxy resolves: omit the flag", s.kind)
		}
		return proxiedKeyService(s), nil
	}
	address, err := url.Parse(s.address())
	if err != nil || address.Hostname() == "" || address.Scheme != "http" && address.Scheme != "https" {
		return nil, errors.New("the address of the key service is not an HTTP or HTTPS URL: " + dedicatedAddress(s.kind))
	}
	port, err := strconv.ParseUint(cmp.Or(address.Port(), map[string]string{"http": "80", "https": "443"}[address.Scheme]), 10, 16)
	if err != nil {
		return nil, fmt.Errorf("invalid port in the address of the key service: %w", err)
	}
	k := &keyService{kind: s.kind, scheme: address.Scheme, host: strings.ToLower(strings.TrimSuffix(address.Hostname(), ".")), port: int32(port)}
	service, err := k.service(ctx, t)
	if err != nil {
		return nil, err
	}
	literal, notLiteral := netip.ParseAddr(k.host)
	switch {
	case len(given) > 0 && (service != nil || notLiteral == nil):
		return nil, fmt.Errorf("--seal-address applies only to a host name outside the cluster, but the key service is %s: omit the flag", k.host)
	case service != nil:
		err = k.allowService(ctx, t, service)
	case notLiteral == nil:
		err = k.allowAddresses([]netip.Addr{literal})
	case k.host == "localhost":
		err = k.allowAddresses([]netip.Addr{netip.IPv6Loopback()})
	case len(given) == 0:
		err = fmt.Errorf("cannot determine whether %s has an address that serves only the key service: %s", k.host, dedicatedAddress(k.kind))
	default:
		err = k.allowAddresses(given)
	}
	if err != nil {
		return nil, err
	}
	return k, k.checkDedicated(ctx, t, service)
}

// dedicatedAddress says how to provide an address that serves only the key service.
func dedicatedAddress(kind string) string {
	if kind == awsSeal {
		return "create an interface VPC endpoint for KMS, and pass its private IP addresses to --seal-address"
	}
	return "pass the IP addresses of the transit Vault or of its own load balancer to --seal-address, or store the URL of its Service as VAULT_ADDR in the Secret of --seal-secret"
}

func (k *keyService) shared(format string, args ...any) error {
	return fmt.Errorf("%w: %s; %s", errShared, fmt.Sprintf(format, args...), dedicatedAddress(k.kind))
}

// service returns the Service that the host names; nil if there is none, or if it selects no pods.
func (k *keyService) service(ctx context.Context, t *target.Target) (*corev1.Service, error) {
	parts := strings.Split(k.host, ".")
	switch at := slices.Index(parts, "svc"); {
	case net.ParseIP(k.host) != nil, k.host == "localhost":
		return nil, nil
	case at == 2 || at == 3: // with the name of a pod at 3
		parts = parts[at-2 : at]
	case len(parts) == 1:
		parts = append(parts, t.Namespace)
	case len(parts) > 2:
		return nil, nil
	}
	service, err := t.Client.CoreV1().Services(parts[1]).Get(ctx, parts[0], metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("reading the Service of the key service %s: %w", k.host, err)
	case len(service.Spec.Selector) == 0 || service.Spec.Type == corev1.ServiceTypeExternalName:
		return nil, nil
	}
	return service, nil
}

// allowService allows one port of the pods behind a Service. NetworkPolicies apply after the translation of a
// Service's address, so they cannot name it.
func (k *keyService) allowService(ctx context.Context, t *target.Target, service *corev1.Service) error {
	pods, err := t.Client.CoreV1().Pods(service.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.Set(service.Spec.Selector).String()})
	if err != nil {
		return fmt.Errorf("listing the pods of the key service %s: %w", k.host, err)
	}
	port, addresses := intstr.FromInt32(k.port), service.Spec.ClusterIPs
	headless := service.Spec.ClusterIP == corev1.ClusterIPNone
	for _, pod := range pods.Items {
		if pod.Spec.HostNetwork {
			return k.shared("pod %s uses the network of its node", pod.Name)
		}
		if headless && pod.Status.Phase == corev1.PodRunning {
			addresses = append(addresses, pod.Status.PodIP)
		}
	}
	if !headless {
		at := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == k.port })
		if at < 0 {
			return fmt.Errorf("the seal uses port %d, which Service %s/%s does not have", k.port, service.Namespace, service.Name)
		}
		port = service.Spec.Ports[at].TargetPort
	}
	for _, address := range addresses {
		if ip, err := netip.ParseAddr(address); err == nil {
			k.ips = append(k.ips, ip)
		}
	}
	if len(k.ips) == 0 {
		return fmt.Errorf("the key service %s has no running pod", k.host)
	}
	k.rule = networkingv1.NetworkPolicyEgressRule{
		Ports: []networkingv1.NetworkPolicyPort{{Port: &port}},
		To: []networkingv1.NetworkPolicyPeer{{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: service.Namespace}},
			PodSelector:       &metav1.LabelSelector{MatchLabels: service.Spec.Selector},
		}},
	}
	return nil
}

// allowAddresses allows one port of single addresses outside the cluster.
func (k *keyService) allowAddresses(ips []netip.Addr) error {
	port := intstr.FromInt32(k.port)
	k.rule.Ports = []networkingv1.NetworkPolicyPort{{Port: &port}}
	for _, ip := range ips {
		switch ip = ip.Unmap(); {
		case !ip.IsGlobalUnicast():
			return fmt.Errorf("the seal connects to %s, which is local to Vault's pod or node: %s", ip, dedicatedAddress(k.kind))
		case k.kind == awsSeal && !kube.IsPrivate(ip):
			return k.shared("%s is a public address, which AWS can use for any service", ip)
		}
		k.ips = append(k.ips, ip)
		k.rule.To = append(k.rule.To, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: netip.PrefixFrom(ip, ip.BitLen()).String()}})
	}
	return nil
}

// checkDedicated refuses an address that the cluster is known to use for something else. service may be nil.
func (k *keyService) checkDedicated(ctx context.Context, t *target.Target, service *corev1.Service) error {
	own := []string{k.host}
	for _, ip := range k.ips {
		own = append(own, ip.String())
	}
	if service != nil {
		for _, balancer := range service.Status.LoadBalancer.Ingress {
			own = append(own, cmp.Or(balancer.IP, balancer.Hostname))
		}
	}
	if host, _, _ := net.SplitHostPort(t.Outside); slices.Contains(own, host) {
		return k.shared("%s is the outside address of the target file", host)
	}
	ingresses, err := t.Client.NetworkingV1().Ingresses("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot verify that the key service does not share its address with an Ingress: %w: %s", err, applyRoles)
	}
	for _, ingress := range ingresses.Items {
		for _, balancer := range ingress.Status.LoadBalancer.Ingress {
			if address := cmp.Or(balancer.IP, balancer.Hostname); slices.Contains(own, address) {
				return k.shared("%s belongs to the controller of Ingress %s/%s", address, ingress.Namespace, ingress.Name)
			}
		}
	}
	nodes, err := t.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot verify that the key service does not share its address with a node: %w: %s", err, applyRoles)
	}
	for _, node := range nodes.Items {
		for _, address := range node.Status.Addresses {
			if service == nil && slices.Contains(own, address.Address) {
				return k.shared("%s belongs to node %s", address.Address, node.Name)
			}
		}
	}
	return nil
}

// endpoints returns each address as HOST:PORT.
func (k *keyService) endpoints() []string {
	var all []string
	for _, ip := range k.ips {
		all = append(all, net.JoinHostPort(ip.String(), strconv.Itoa(int(k.port))))
	}
	return all
}
