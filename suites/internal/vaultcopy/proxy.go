package vaultcopy

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

// roleProxy is the pod through which copies reach a key service whose addresses are shared.
const roleProxy = "proxy"

var proxyPods = metav1.LabelSelector{MatchLabels: map[string]string{roleLabel: roleProxy}}

// proxiedKeyService allows a copy to connect only to the proxy.
func proxiedKeyService(s *seal) *keyService {
	return &keyService{kind: s.kind, scheme: "https", host: s.hosts[0], port: 443, proxied: s.hosts, rule: networkingv1.NetworkPolicyEgressRule{
		Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(egress.Port))}},
		To:    []networkingv1.NetworkPolicyPeer{{PodSelector: &proxyPods}},
	}}
}

// proxyVariables send all HTTP and gRPC requests of a copy to the proxy, which refuses plain HTTP. A client that ignores
// them is blocked by the NetworkPolicy.
func proxyVariables(url string) []corev1.EnvVar {
	return []corev1.EnvVar{
		{Name: "HTTPS_PROXY", Value: url}, {Name: "HTTP_PROXY", Value: url}, {Name: "NO_PROXY"}, {Name: "no_proxy"},
		{Name: cloudlogin.MetadataHost, Value: strings.TrimPrefix(url, "http://")},
	}
}

// startProxy starts the proxy, and returns its URL once it has connected to each of its hosts.
func (p *copyNamespace) startProxy(ctx context.Context, control *corev1.Pod) (string, error) {
	hosts := p.seal.service.proxied
	if err := p.createProxy(ctx, hosts); err != nil {
		return "", fmt.Errorf("%w: creating the proxy for the key service: %w", ErrCluster, err)
	}
	pods, err := p.await(ctx, roleProxy, 1)
	if err != nil {
		return "", err
	}
	pod := &pods[0]
	if err := (probe.Pods{Helpers: p.namespacePods().Helpers(), Config: p.t.Config}).Deliver(ctx, pod, podStartTimeout); err != nil {
		return "", fmt.Errorf("starting the proxy for the key service: %w", err)
	}
	address := net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(egress.Port))
	if err := p.namespacePods().Connects(ctx, control, address, true); err != nil {
		return "", fmt.Errorf("the proxy for the key service is not ready: %w (%s): allow DNS, and HTTPS to %s, from namespaces with the label %s",
			err, errortext.LastWords(ctx, p.t.Client, p.name, pod.Name, pod.Spec.Containers[0].Name), strings.Join(hosts, " and "), roleLabel)
	}
	p.seal.publish = func(ctx context.Context, token egress.Token) error {
		return token.Publish(ctx, func(ctx context.Context) (net.Conn, error) {
			return portforward.Dial(ctx, p.t.Config, p.t.Client, p.name, pod.Name, egress.ControlPort)
		})
	}
	return "http://" + address, nil
}

// createProxy creates the proxy's Job, and a NetworkPolicy that keeps other namespaces from using it.
func (p *copyNamespace) createProxy(ctx context.Context, hosts []string) error {
	sameNamespace := []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{}}}
	err := p.createPolicy(ctx, roleProxy, networkingv1.NetworkPolicySpec{
		PodSelector: proxyPods,
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: sameNamespace}},
	})
	if err != nil {
		return err
	}
	spec := isolation.Small(probe.ChooseImage(p.seal.proberImage, nil), p.pull)
	spec.Containers[0].Args = append([]string{"proxy"}, hosts...)
	spec.HostAliases = p.seal.hostAliases
	probe.PrepareStream(&spec, p.image)
	return p.run(ctx, roleProxy, roleProxy, 1, spec)
}
