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

// meshEnforcesTLS checks a Vault without TLS behind a service mesh. Loopback connections, including port-forwards,
// bypass the mesh proxies, so it sends the requests through the API server, which is outside the mesh.
func meshEnforcesTLS(ctx context.Context, r *conformance.Case, mesh string, pods []corev1.Pod) error {
	proxy := target.Permission{Verb: "get", Resource: "pods", Subresource: "proxy", Namespace: r.Target.Namespace}
	if err := r.Requires(ctx, "through the API server whether the service mesh "+mesh+" enforces TLS", proxy); err != nil {
		return err
	}
	port := r.Target.Port()
	for _, pod := range pods {
		body, err := r.Target.Client.CoreV1().Pods(pod.Namespace).ProxyGet("http", pod.Name, strconv.Itoa(port), "v1/sys/health", map[string]string{
			"standbyok": "true", "perfstandbyok": "true", "sealedcode": "200", "uninitcode": "200",
		}).DoRaw(ctx)
		err = refusedByMesh(mesh, pod.Name, port, response{body: string(body)}, err)
		if errors.Is(err, errNoResponse) {
			return r.ObservationError(err)
		}
		if err != nil {
			return err
		}
	}
	r.Note("Vault serves plain HTTP inside its pods, and the service mesh %s enforces TLS for incoming connections: tokens are unencrypted only between the mesh proxy and Vault", mesh)
	return nil
}

// errNoResponse means that a request got no response for an unknown reason.
var errNoResponse = errors.New("the API server received no response")

// refusedByMesh verifies that a plaintext request from outside the mesh was rejected.
func refusedByMesh(mesh, pod string, port int, a response, err error) error {
	if a.ofVault() {
		return fmt.Errorf("Vault in pod %s serves plain HTTP on port %d, and the service mesh %s allows it from outside the mesh: enforce TLS in the mesh (PeerAuthentication with mode STRICT in Istio, a policy for authenticated clients in Linkerd), or configure a certificate for the listener", pod, port, mesh)
	}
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
	return fmt.Errorf("%w from port %d of pod %s that shows whether the service mesh %s rejects plain HTTP: %w", errNoResponse, port, pod, mesh, err)
}
