package traefik

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// balancerType is the annotation that makes GKE create an internal load balancer.
	balancerType = "networking.gke.io/load-balancer-type"
	// loadBalancerService is the Service of the load balancer.
	loadBalancerService = "traefik"
	allAddresses        = "0.0.0.0/0"
	overlayGKE          = "gke"
)

// expose restricts the load balancer to the networks in AllowFrom. Only GKE's is internal without them. There, a public
// network makes it an external load balancer, which is an error if an internal one exists.
func expose(objects kube.Objects, opts Options, f facts) error {
	service := objects.Find("Service", loadBalancerService)
	if service == nil {
		return fmt.Errorf("the manifests have no Service %s", loadBalancerService)
	}
	kind, _, _ := unstructured.NestedString(service.Object, "spec", "type")
	balanced := kind == string(corev1.ServiceTypeLoadBalancer)
	switch {
	case len(opts.AllowFrom) == 0 && balanced && opts.Overlay != overlayGKE:
		return errors.New("the ingress requires allowFrom, because its load balancer would accept every address: add " +
			"`allowFrom: [CIDR]` with your clients' networks to the settings, or `allowFrom: [0.0.0.0/0]` to allow everyone")
	case len(opts.AllowFrom) == 0:
		return nil
	case !balanced:
		return fmt.Errorf("ingress overlay %s has no load balancer on which to allow %s: omit AllowFrom", opts.Overlay, strings.Join(opts.AllowFrom, ", "))
	}
	for _, network := range opts.AllowFrom {
		parsed, err := netip.ParsePrefix(network)
		if err != nil {
			return fmt.Errorf("invalid ingress AllowFrom entry %q: must be a CIDR block such as 198.51.100.0/24", network)
		}
		if kube.IsPrivate(parsed.Addr()) {
			continue
		}
		if f.internal && opts.Overlay == overlayGKE {
			return fmt.Errorf("allowing the public network %s would replace Vault's internal load balancer with a public one "+
				"at another address, and disconnect its clients: remove that network from allowFrom or, to make Vault public, "+
				"run `kubectl --context CONTEXT delete service -n %s %s` and deploy again", network, Namespace, loadBalancerService)
		}
		annotations := service.GetAnnotations()
		delete(annotations, balancerType)
		service.SetAnnotations(annotations)
	}
	return unstructured.SetNestedStringSlice(service.Object, opts.AllowFrom, "spec", "loadBalancerSourceRanges")
}

// readBalancer records whether the existing load balancer is internal, or else the networks to which it is open.
func (f *facts) readBalancer(ctx context.Context, client kubernetes.Interface) error {
	service, err := client.CoreV1().Services(Namespace).Get(ctx, loadBalancerService, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
	case err != nil:
		return fmt.Errorf("reading Service %s/%s: %w", Namespace, loadBalancerService, err)
	case service.Spec.Type != corev1.ServiceTypeLoadBalancer:
	case strings.EqualFold(service.Annotations[balancerType], "Internal"):
		f.internal = true
	case len(service.Spec.LoadBalancerSourceRanges) == 0:
		f.open = []string{allAddresses}
	default:
		f.open = service.Spec.LoadBalancerSourceRanges
	}
	return nil
}

// stillOpen returns the networks to allow. If none are specified, an external load balancer keeps its current ones,
// so that external clients do not lose access to Vault.
func (f facts) stillOpen(opts Options) []string {
	if len(opts.AllowFrom) > 0 || len(f.open) == 0 || opts.Overlay != overlayGKE {
		return opts.AllowFrom
	}
	slog.Warn("Vault's load balancer remains open to the internet: delete its Service so that the next deployment creates an internal one, or specify the allowed source ranges",
		"service", Namespace+"/"+loadBalancerService, "open to", strings.Join(f.open, ","))
	return f.open
}
