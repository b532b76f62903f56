package tls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// meshInsists judges a Vault without TLS behind the proxies of a service mesh. Over loopback, and so
// by a port-forward, these are passed by; the API server comes from outside, and is in no mesh.
func meshInsists(ctx context.Context, r *conformance.Case, mesh string, pods []corev1.Pod) error {
	proxy := target.Permission{Verb: "get", Resource: "pods", Subresource: "proxy", Namespace: r.Target.Namespace}
	if err := r.Requires(ctx, "through the API server whether the service mesh "+mesh+" enforces TLS", proxy); err != nil {
		return err
	}
	port := r.Target.Port()
	for _, pod := range pods {
		body, err := r.Target.Client.CoreV1().Pods(pod.Namespace).ProxyGet("http", pod.Name, strconv.Itoa(port), "v1/sys/health", map[string]string{
			"standbyok": "true", "perfstandbyok": "true", "sealedcode": "200", "uninitcode": "200",
		}).DoRaw(ctx)
		err = refusedByMesh(mesh, pod.Name, port, answer{body: string(body)}, err)
		if errors.Is(err, errSilent) {
			return r.CannotTell(err)
		}
		if err != nil {
			return err
		}
	}
	r.Note("Vault serves plain HTTP inside its pods, and the service mesh %s enforces TLS for incoming connections: tokens are unencrypted only between the mesh proxy and Vault", mesh)
	return nil
}

// errSilent means that it is not known why no answer came.
var errSilent = errors.New("the API server received no response")

// refusedByMesh judges what came back from a question in clear, from outside of the mesh.
func refusedByMesh(mesh, pod string, port int, a answer, err error) error {
	if a.ofVault() {
		return fmt.Errorf("Vault in pod %s serves plain HTTP on port %d, and the service mesh %s allows it from outside the mesh: enforce TLS in the mesh (PeerAuthentication with mode STRICT in Istio, a policy for authenticated clients in Linkerd), or configure a certificate for the listener", pod, port, mesh)
	}
	var status apierrors.APIStatus
	if errors.As(err, &status) && status.Status().Code == http.StatusForbidden {
		return nil // by the proxy: the API server lets us ask
	}
	if err == nil {
		err = errors.New("the response did not come from Vault")
	} else if a.body != "" {
		err = fmt.Errorf("%w: %.300s", err, strings.TrimSpace(a.body)) // which says what the API server met with
	}
	for _, refusal := range []string{"connection refused", "connection reset", "EOF"} {
		if strings.Contains(err.Error(), refusal) {
			return nil
		}
	}
	return fmt.Errorf("%w from port %d of pod %s that shows whether the service mesh %s rejects plain HTTP: %w", errSilent, port, pod, mesh, err)
}
