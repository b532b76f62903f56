package dialguard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// SandboxLabel marks the namespaces that run untrusted manifests. Their pods have no permission to remove it.
const SandboxLabel = "vaultproof.dev/sandbox"

// IsSandbox reports whether a namespace runs untrusted manifests. Sandboxes exist only on the kind cluster, whose
// kubeconfig may read everything, so a namespace that the user may not read is not one.
func IsSandbox(ctx context.Context, client kubernetes.Interface, namespace string) (bool, error) {
	found, err := client.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	if unavailable(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading namespace %s: %w", namespace, err)
	}
	return found.Labels[SandboxLabel] != "", nil
}

func (g *Guard) sandboxReason(ctx context.Context) (string, error) {
	if sandbox, err := IsSandbox(ctx, g.client, g.namespace); !sandbox {
		return "", err
	}
	return "it comes from the manifests under test", nil
}

// unavailable reports whether the user may not read a resource, or the cluster does not serve it.
func unavailable(err error) bool { return apierrors.IsForbidden(err) || apierrors.IsNotFound(err) }

// clusterReason describes the pod or Service network that an address belongs to; empty if there is none. No single
// resource has these networks in every cluster, so it uses all that the user may read.
func (g *Guard) clusterReason(ctx context.Context, ip netip.Addr) (string, error) {
	for _, find := range []func(context.Context, netip.Addr) (string, error){g.serviceRange, g.podRange, g.service, g.pod} {
		owner, err := find(ctx, ip)
		if err != nil && !unavailable(err) {
			return "", fmt.Errorf("checking whether %s is a pod or Service address: %w", ip, err)
		}
		if owner != "" {
			return fmt.Sprintf("%s belongs to %s and is valid only inside the cluster", ip, owner), nil
		}
	}
	return "", nil
}

func (g *Guard) serviceRange(ctx context.Context, ip netip.Addr) (string, error) {
	ranges, err := g.client.NetworkingV1().ServiceCIDRs().List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	for _, r := range ranges.Items {
		if inRange(ip, r.Spec.CIDRs) {
			return "the Service network", nil
		}
	}
	return "", nil
}

func (g *Guard) podRange(ctx context.Context, ip netip.Addr) (string, error) {
	nodes, err := kube.ListPaged(ctx, g.client.CoreV1().Nodes().List, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	for _, node := range nodes.Items {
		if inRange(ip, node.Spec.PodCIDRs) {
			return "the pod network", nil
		}
	}
	return "", nil
}

func (g *Guard) service(ctx context.Context, ip netip.Addr) (string, error) {
	services, err := kube.ListPaged(ctx, g.client.CoreV1().Services(metav1.NamespaceAll).List, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		services, err = kube.ListPaged(ctx, g.client.CoreV1().Services(g.namespace).List, metav1.ListOptions{})
	}
	if err != nil {
		return "", err
	}
	for _, s := range services.Items {
		if slices.Contains(s.Spec.ClusterIPs, ip.String()) {
			return "Service " + s.Namespace + "/" + s.Name, nil
		}
	}
	return "", nil
}

func (g *Guard) pod(ctx context.Context, ip netip.Addr) (string, error) {
	pods, err := g.client.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "status.podIP=" + ip.String()})
	if apierrors.IsForbidden(err) {
		pods, err = kube.ListPaged(ctx, g.client.CoreV1().Pods(g.namespace).List, metav1.ListOptions{})
	}
	if err != nil {
		return "", err
	}
	for _, p := range pods.Items {
		// A hostNetwork pod has the address of its node. A finished pod keeps an address that may have been reassigned.
		if !p.Spec.HostNetwork && !kube.PodEnded(&p) && slices.Contains(p.Status.PodIPs, corev1.PodIP{IP: ip.String()}) {
			return "pod " + p.Namespace + "/" + p.Name, nil
		}
	}
	return "", nil
}

func inRange(ip netip.Addr, cidrs []string) bool {
	return slices.ContainsFunc(cidrs, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(ip)
	})
}
