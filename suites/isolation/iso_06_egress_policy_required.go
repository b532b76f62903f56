package isolation

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// requiredEndpoints returns the endpoints that Vault needs. Some are optional for a probe pod: the API server if Vault
// does not use service registration, DNS over TCP because a policy may allow only UDP, and the Vault pods because
// their policies may use a label that the probe pod lacks.
func requiredEndpoints(ctx context.Context, t *target.Target, vault []corev1.Pod, traits target.Traits) ([]endpoint, error) {
	core := t.Client.CoreV1()
	active := cmp.Or(traits.ActiveLabel, target.ActiveLabel)
	endpoints, err := apiServer(ctx, t, slices.ContainsFunc(vault, func(p corev1.Pod) bool { return p.Labels[active] != "" }))
	if err != nil {
		return nil, err
	}
	dns, err := core.Services(dnsNamespace).List(ctx, metav1.ListOptions{LabelSelector: dnsLabel})
	if err != nil {
		return nil, fmt.Errorf("listing the DNS Services in namespace %s: %w", dnsNamespace, err)
	}
	for _, s := range dns.Items {
		if s.Spec.ClusterIP != "" && s.Spec.ClusterIP != corev1.ClusterIPNone {
			endpoints = append(endpoints, optionalEndpoint("DNS", s.Spec.ClusterIP, dnsPort))
			break
		}
	}
	endpoints = append(endpoints, peerEndpoints(vault, int32(t.Port()), int32(t.ClusterPort(traits.Servers)), traits.Raft())...)
	config, err := core.ConfigMaps(t.Namespace).Get(ctx, custodyConfig, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return endpoints, nil // the keys are stored elsewhere, or managed manually
	}
	if err != nil {
		return nil, fmt.Errorf("reading ConfigMap %s/%s: %w", t.Namespace, custodyConfig, err)
	}
	if config.Data["endpoint"] == "" && config.Data["project"] == "" {
		return endpoints, nil // no key store is configured, so do not assume Google and contact it
	}
	return append(endpoints, keyStoreEndpoint(config.Data["endpoint"])), nil
}

// apiServer returns the endpoints of the API server, to which Vault or its sidecar publishes its state.
func apiServer(ctx context.Context, t *target.Target, published bool) ([]endpoint, error) {
	service, err := t.Client.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, apiService, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading Service %s/%s: %w", metav1.NamespaceDefault, apiService, err)
	}
	backends, err := kube.Backends(ctx, t.Client, service.Namespace, service.Name)
	if err != nil {
		return nil, err
	}
	var behind []string // NetworkPolicies match these, not the cluster IP
	for _, backend := range backends {
		behind = append(behind, backend.String())
	}
	var endpoints []endpoint
	for _, port := range service.Spec.Ports {
		d := endpointAt("the API server", service.Spec.ClusterIP, port.Port, open)
		d.optional, d.behind = !published, behind
		if published && len(behind) > 0 {
			d.without = "a starting Vault may not open its listener and no pod becomes active, because service registration runs first"
			d.cause = blockedAPIServer
		}
		endpoints = append(endpoints, d)
	}
	return endpoints, nil
}

// peerEndpoints returns the ports that the Vault pods need between them. A single pod requires none of them.
func peerEndpoints(vault []corev1.Pod, apiPort, clusterPort int32, raft bool) []endpoint {
	var endpoints []endpoint
	for _, p := range vault {
		if p.Status.PodIP == "" {
			continue
		}
		for _, port := range []int32{apiPort, clusterPort} {
			d := optionalEndpoint(fmt.Sprintf("port %d of pod %s", port, p.Name), p.Status.PodIP, port)
			d.pod = p.Name
			switch {
			case len(vault) == 1:
			case port == clusterPort:
				d.without = "standbys can neither follow the active pod nor forward requests to it"
				d.cause = blockedClusterPort
			case raft:
				d.without, d.cause = "a new or wiped pod cannot join the Raft cluster", blockedJoin
			}
			endpoints = append(endpoints, d)
		}
	}
	return endpoints
}

func optionalEndpoint(to, host string, port int32) endpoint {
	d := endpointAt(to, host, port, open)
	d.optional = true
	return d
}

// keyStoreEndpoint returns the key store's endpoint. An empty address means Google Secret Manager.
func keyStoreEndpoint(address string) endpoint {
	address = cmp.Or(address, net.JoinHostPort(googleCustody, strconv.Itoa(httpsPort)))
	return endpoint{
		to: "the key store", address: address, want: open, without: "a restarted pod stays sealed", cause: blockedKeyStore,
	}
}
