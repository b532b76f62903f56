package ingress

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
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// facts holds the manifest inputs that are read from the cluster.
type facts struct {
	// servers are the addresses at which pods reach the Kubernetes API.
	servers []netip.AddrPort
	// vault is the address of Vault's Service. Without the Gateway API it is invalid, and no TLSRoute is created.
	vault netip.Addr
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

// look reads the facts from the cluster. gap is the reason why no TLSRoute will be created, or "".
func look(ctx context.Context, client kubernetes.Interface, opts Options) (f facts, gap string, err error) {
	if f.servers, err = kube.APIServers(ctx, client); err != nil {
		return f, "", err
	}
	if err := f.readBalancer(ctx, client); err != nil {
		return f, "", err
	}
	if gap, err = GatewayGap(client.Discovery()); err != nil || gap != "" {
		return f, gap, err
	}
	f.vault, err = vaultAddress(ctx, client, opts)
	return f, "", err
}

// gatewayKinds are the resources that Traefik must list before it serves any route, by API version.
var gatewayKinds = map[string][]string{
	"v1":       {"gatewayclasses", "gateways", "httproutes", "grpcroutes", "backendtlspolicies"},
	"v1beta1":  {"referencegrants"},
	"v1alpha2": {"tcproutes", "tlsroutes"},
}

// GatewayGap describes the missing parts of the Gateway API. If it returns "", Deploy creates a TLSRoute in addition
// to the Ingress.
func GatewayGap(client discovery.DiscoveryInterface) (string, error) {
	var missing []string
	groups := 0
	for version, kinds := range gatewayKinds {
		list, err := client.ServerResourcesForGroupVersion(gatewayGroup + "/" + version)
		switch {
		case apierrors.IsNotFound(err):
			list = &metav1.APIResourceList{}
		case err != nil:
			return "", fmt.Errorf("checking whether the Gateway API is installed: %w", err)
		default:
			groups++
		}
		for _, kind := range kinds {
			if !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == kind }) {
				missing = append(missing, kind+"."+version)
			}
		}
	}
	if groups == 0 {
		return "the Gateway API is not installed", nil
	}
	slices.Sort(missing)
	if len(missing) == 0 {
		return "", nil
	}
	return "the cluster's Gateway API lacks " + strings.Join(missing, ", ") + ", which Traefik requires (install the experimental channel)", nil
}

// vaultAddress returns the cluster IP of Vault's Service. It waits for a stack that is being deployed concurrently.
func vaultAddress(ctx context.Context, client kubernetes.Interface, opts Options) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, opts.Timeout)
	defer cancel()
	missing := errors.New("not checked yet")
	var address netip.Addr
	err := wait.PollUntilContextCancel(ctx, readyPoll, true, func(ctx context.Context) (bool, error) {
		service, err := client.CoreV1().Services(opts.VaultNamespace).Get(ctx, opts.VaultService, metav1.GetOptions{})
		if err == nil {
			address, err = netip.ParseAddr(service.Spec.ClusterIP)
		}
		if err != nil && ctx.Err() == nil {
			missing = err
		}
		return err == nil, nil
	})
	if err != nil {
		return address, fmt.Errorf("Service %s/%s has no address after %s (%w): deploy Vault first", opts.VaultNamespace, opts.VaultService, opts.Timeout.Round(time.Second), missing)
	}
	return address, nil
}
