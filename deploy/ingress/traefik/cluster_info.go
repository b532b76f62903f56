package traefik

import (
	"context"
	"errors"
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
	gap, err = gatewayGap(client.Discovery())
	if err != nil {
		return f, "", err
	}
	if gap != "" {
		return f, gap, checkNoAlphaRoute(ctx, client)
	}
	f.vault, err = vaultAddress(ctx, client, opts)
	return f, "", err
}

// checkNoAlphaRoute refuses to update an ingress that serves a TLSRoute v1alpha2, whose clients would lose Vault.
func checkNoAlphaRoute(ctx context.Context, client kubernetes.Interface) error {
	live, err := client.AppsV1().Deployments(Namespace).Get(ctx, "traefik", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading Deployment %s/traefik: %w", Namespace, err)
	}
	args := kube.Container(live.Spec.Template.Spec, "traefik").Args
	if slices.Contains(args, "--providers.kubernetesGateway.experimentalChannel=true") {
		return errors.New("the ingress serves a TLSRoute v1alpha2, which no maintained Traefik reads: " +
			"upgrade the cluster's Gateway API to 1.5 or later, and deploy again")
	}
	return nil
}

// gatewayResources are the resources that Traefik must list before it serves any route, as resource.version.
var gatewayResources = sets.New("backendtlspolicies.v1", "gatewayclasses.v1", "gateways.v1", "grpcroutes.v1",
	"httproutes.v1", "referencegrants.v1beta1", "tlsroutes.v1")

// gatewayGap describes the missing parts of the Gateway API. Without a gap, Deploy creates a TLSRoute in addition to
// the Ingress.
func gatewayGap(client discovery.DiscoveryInterface) (string, error) {
	served := sets.New[string]()
	for _, version := range []string{"v1", "v1beta1"} {
		list, err := client.ServerResourcesForGroupVersion(ingress.GatewayGroup + "/" + version)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("checking whether the Gateway API is installed: %w", err)
		}
		for _, resource := range list.APIResources {
			served.Insert(resource.Name + "." + version)
		}
	}
	switch {
	case served.IsSuperset(gatewayResources):
		return "", nil
	case served.Len() == 0:
		return "the Gateway API is not installed", nil
	}
	missing := strings.Join(sets.List(gatewayResources.Difference(served)), ", ")
	return "the cluster's Gateway API lacks " + missing + ", which Traefik requires (install version 1.5 or later)", nil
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
