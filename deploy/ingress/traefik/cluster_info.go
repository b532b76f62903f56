package traefik

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// facts holds the manifest inputs that are read from the cluster.
type facts struct {
	// servers are the addresses at which pods reach the Kubernetes API.
	servers []netip.AddrPort
	// vault is the address of Vault's Service. Without the Gateway API it is invalid, and no TLSRoute is created.
	vault netip.Addr
	// alphaRoute reports whether the cluster serves TLSRoute only as v1alpha2.
	alphaRoute bool
	// nginxClass reports whether the ingress keeps the IngressClass nginx; see ownsNginxClass.
	nginxClass bool
	// open lists the public networks from which the load balancer currently accepts connections.
	open []string
	// internal reports whether the load balancer exists and is internal.
	internal bool
}

// documented holds the facts for rendering without a cluster. Its addresses are reserved for documentation.
var documented = facts{
	servers: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:6443")},
	vault:   netip.MustParseAddr("192.0.2.3"),
}

// readClusterInfo reads the facts from the cluster. gap is the reason why no TLSRoute will be created, or "".
func readClusterInfo(ctx context.Context, client kubernetes.Interface, opts Options) (f facts, gap string, err error) {
	if f.servers, err = kube.APIServers(ctx, client); err != nil {
		return f, "", err
	}
	if err := f.readBalancer(ctx, client); err != nil {
		return f, "", err
	}
	f.nginxClass, err = ownsNginxClass(ctx, client)
	if err != nil {
		return f, "", err
	}
	f.alphaRoute, gap, err = gatewaySupport(client.Discovery())
	if err != nil || gap != "" {
		return f, gap, err
	}
	if f.alphaRoute && opts.Overlay != DefaultOverlay {
		f.alphaRoute, err = servesAlphaRoute(ctx, client)
		if !f.alphaRoute {
			return f, "the cluster serves it only as v1alpha2, which no maintained Traefik reads (install the Gateway API 1.5 or later)", err
		}
	}
	f.vault, err = vaultAddress(ctx, client, opts)
	return f, "", err
}

// servesAlphaRoute reports whether the ingress already has a TLSRoute v1alpha2, on which clients may depend.
func servesAlphaRoute(ctx context.Context, client kubernetes.Interface) (bool, error) {
	live, err := client.AppsV1().Deployments(Namespace).Get(ctx, "traefik", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading Deployment %s/traefik: %w", Namespace, err)
	}
	args := kube.Container(live.Spec.Template.Spec, "traefik").Args
	return slices.Contains(args, "--providers.kubernetesGateway.experimentalChannel=true"), nil
}

// The resources that Traefik must list before it serves any route, as resource.version.
var (
	commonResources = []string{
		"backendtlspolicies.v1", "gatewayclasses.v1", "gateways.v1", "grpcroutes.v1", "httproutes.v1", "referencegrants.v1beta1",
	}
	standardResources = append([]string{"tlsroutes.v1"}, commonResources...)
	alphaResources    = append([]string{"tcproutes.v1alpha2", "tlsroutes.v1alpha2"}, commonResources...)
)

// gatewaySupport describes the missing parts of the Gateway API. Without a gap, Deploy creates a TLSRoute in addition
// to the Ingress, which must be a v1alpha2 if alpha is true.
func gatewaySupport(client discovery.DiscoveryInterface) (alpha bool, gap string, err error) {
	served := sets.New[string]()
	for _, version := range []string{"v1", "v1beta1", "v1alpha2"} {
		list, err := client.ServerResourcesForGroupVersion(ingress.GatewayGroup + "/" + version)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return false, "", fmt.Errorf("checking whether the Gateway API is installed: %w", err)
		}
		for _, resource := range list.APIResources {
			served.Insert(resource.Name + "." + version)
		}
	}
	switch {
	case served.HasAll(standardResources...):
		return false, "", nil
	case served.HasAll(alphaResources...):
		return true, "", nil
	case served.Len() == 0:
		return false, "the Gateway API is not installed", nil
	}
	missing := strings.Join(sets.List(sets.New(standardResources...).Difference(served)), ", ")
	return false, "the cluster's Gateway API lacks " + missing + ", which Traefik requires (install version 1.5 or later)", nil
}

// vaultAddress returns the cluster IP of Vault's Service. It waits for a stack that is being deployed concurrently.
func vaultAddress(ctx context.Context, client kubernetes.Interface, opts Options) (netip.Addr, error) {
	var address netip.Addr
	retry := kube.Retry{Interval: readyPoll, Timeout: opts.Timeout, Pending: "not checked yet"}
	err := retry.Do(ctx, func(ctx context.Context) error {
		service, err := client.CoreV1().Services(opts.VaultNamespace).Get(ctx, opts.VaultService, metav1.GetOptions{})
		if err == nil {
			address, err = netip.ParseAddr(service.Spec.ClusterIP)
		}
		return err
	})
	if err != nil {
		return address, fmt.Errorf("Service %s/%s has no address after %s (%w): deploy Vault first", opts.VaultNamespace, opts.VaultService, opts.Timeout.Round(time.Second), err)
	}
	return address, nil
}

// ownsNginxClass reports whether vaultproof created the IngressClass nginx, as earlier releases did. Such an ingress
// keeps that class, because the user's own Ingresses may refer to it.
func ownsNginxClass(ctx context.Context, client kubernetes.Interface) (bool, error) {
	class, err := client.NetworkingV1().IngressClasses().Get(ctx, "nginx", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading IngressClass nginx: %w", err)
	}
	return class.Labels[kube.ManagedByLabel] == kube.ManagedBy, nil
}
