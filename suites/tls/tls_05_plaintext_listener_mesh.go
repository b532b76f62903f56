package tls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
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
