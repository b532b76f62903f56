package tls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// proxied is the result of a request through the API server. An error can be evidence of a rejection.
type proxied struct {
	response
	err error
}

// proxiedHealthRequest requests sys/health over plain HTTP from the API server, which is outside the service mesh.
// Loopback connections, including port-forwards, bypass the mesh proxies.
func proxiedHealthRequest(ctx context.Context, t *target.Target, pod corev1.Pod) proxied {
	body, err := t.Client.CoreV1().Pods(pod.Namespace).ProxyGet("http", pod.Name, strconv.Itoa(t.Port()), "v1/sys/health", map[string]string{
		"standbyok": "true", "perfstandbyok": "true", "sealedcode": "200", "uninitcode": "200",
	}).DoRaw(ctx)
	return proxied{response{body: string(body)}, err}
}

// beRejectedByMesh succeeds if a plaintext request from outside the mesh was rejected.
func beRejectedByMesh(r *conformance.Case, mesh, pod string, port int) OmegaMatcher {
	return conformance.Matcher(func(a proxied) error {
		if a.ofVault() {
			return fmt.Errorf("Vault in pod %s serves plain HTTP on port %d, and the service mesh %s allows it from outside the mesh: enforce TLS in the mesh (PeerAuthentication with mode STRICT in Istio, a policy for authenticated clients in Linkerd), or configure a certificate for the listener", pod, port, mesh)
		}
		err := a.err
		var status apierrors.APIStatus
		if errors.As(err, &status) && status.Status().Code == http.StatusForbidden {
			return nil // from the mesh proxy, because the API server's permission was already verified
		}
		if err == nil {
			err = errors.New("the response did not come from Vault")
		} else if a.body != "" {
			err = fmt.Errorf("%w: %.300s", err, strings.TrimSpace(a.body)) // the body contains the API server's connection error
		}
		for _, refusal := range []string{"connection refused", "connection reset", "EOF"} {
			if strings.Contains(err.Error(), refusal) {
				return nil
			}
		}
		return r.Inconclusive("the API server received no response from port %d of pod %s that shows whether the service mesh %s rejects plain HTTP: %w", port, pod, mesh, err)
	})
}

// bypassAnnotations list the inbound ports that the proxy of a service mesh does not receive.
var bypassAnnotations = map[string]string{
	"istio":   "traffic.sidecar.istio.io/excludeInboundPorts",
	"linkerd": "config.linkerd.io/skip-inbound-ports",
	"kuma":    "traffic.kuma.io/exclude-inbound-ports",
	"consul":  "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
}

type peerAuthentication struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Selector      struct{ MatchLabels labels.Set }
		MTLS          struct{ Mode string }
		PortLevelMTLS map[string]struct{ Mode string }
	}
}

// staticMesh exempts a plaintext listener behind a service mesh, unless the manifests show that the mesh allows plain
// HTTP to it.
func staticMesh(ctx context.Context, r *conformance.Case) error {
	const istioSecurity, exposed = "security.istio.io", "so the service mesh %s does not enforce TLS on Vault's plain HTTP port %s"
	pod, mesh, port := conformance.Observe(r.Pods(ctx))[0], r.Traits.Mesh, strconv.Itoa(r.Target.Port())
	cause := plainListenerOn(r.Target.Port()).With("mesh")
	cause.Fix = "Enforce TLS for that port in the mesh, or configure a certificate for the listener."
	if name := bypassAnnotations[mesh]; slices.Contains(strings.Fields(strings.ReplaceAll(pod.Annotations[name], ",", " ")), port) {
		return cause.Errorf("", "the pods have the annotation %s, "+exposed, name, mesh, port)
	}
	mode, policy := istioMode(nextstart.List[peerAuthentication](ctx, r.Target.Client, istioSecurity, "", "peerauthentications"), pod.ObjectMeta, port)
	// An AuthorizationPolicy can reject the clients that have no certificate.
	permissive := mode == "PERMISSIVE" && len(nextstart.List[struct{}](ctx, r.Target.Client, istioSecurity, "", "authorizationpolicies")) == 0
	if mesh == "istio" && (mode == "DISABLE" || permissive) {
		return cause.Errorf("", "PeerAuthentication %s has the mode %s, "+exposed, policy, mode, mesh, port)
	}
	return r.Skip("Vault serves plain HTTP and leaves TLS to the service mesh %s; only a cluster shows whether the mesh enforces it", mesh)
}

// istioMode returns the mode of the most specific policy for a port of a pod, and the name of that policy.
func istioMode(all []peerAuthentication, pod metav1.ObjectMeta, port string) (mode, policy string) {
	best := 0
	for _, p := range all {
		selector, own := p.Spec.Selector.MatchLabels, p.Metadata.Namespace == pod.Namespace
		ofWorkload := own && len(selector) > 0 && selector.AsSelector().Matches(labels.Set(pod.Labels))
		rank := 1 + slices.Index([]bool{p.Metadata.Namespace == "istio-system" && len(selector) == 0, own && len(selector) == 0, ofWorkload}, true)
		modes := []string{p.Spec.PortLevelMTLS[port].Mode, p.Spec.MTLS.Mode}
		if set := cmp.Or(slices.DeleteFunc(modes, func(m string) bool { return m == "UNSET" })...); set != "" && rank > best {
			best, mode, policy = rank, set, p.Metadata.Namespace+"/"+p.Metadata.Name
		}
	}
	return mode, policy
}
