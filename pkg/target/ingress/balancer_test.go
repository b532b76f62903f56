package ingress

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// A load balancer that terminates TLS can read every token. One that passes connections through is not reported.
func TestLoadBalancersThatTerminateTLS(t *testing.T) {
	const aws, bare = "service.beta.kubernetes.io/aws-load-balancer-", corev1.ServiceTypeLoadBalancer
	for name, c := range map[string]struct {
		service     string
		kind        corev1.ServiceType
		port        int32
		annotations map[string]string
		want        string
	}{
		"TCP passthrough":            {"vault-active", bare, 443, nil, ""},
		"of AWS, by a certificate":   {"vault-active", bare, 443, map[string]string{aws + "ssl-cert": "arn:aws:acm:x"}, "Service vault/vault-active of type LoadBalancer terminates TLS in front of Vault (annotation " + aws + "ssl-cert)"},
		"of DigitalOcean":            {"vault-active", bare, 443, map[string]string{"service.beta.kubernetes.io/do-loadbalancer-certificate-id": "x"}, "terminates TLS"},
		"of Oracle":                  {"vault-active", bare, 443, map[string]string{"service.beta.kubernetes.io/oci-load-balancer-tls-secret": "x"}, "terminates TLS"},
		"of Linode":                  {"vault-active", bare, 443, map[string]string{"service.beta.kubernetes.io/linode-loadbalancer-port-443": `{"tls-secret-name": "x"}`}, "terminates TLS"},
		"speaks HTTP":                {"vault-active", bare, 443, map[string]string{"load-balancer.hetzner.cloud/protocol": "https"}, "proxies HTTP"},
		"speaks TCP":                 {"vault-active", bare, 443, map[string]string{aws + "backend-protocol": "tcp", aws + "proxy-protocol": "*", aws + "type": "nlb"}, ""},
		"HTTPS behind it":            {"vault-active", bare, 443, map[string]string{aws + "backend-protocol": "https"}, ""},
		"HTTP behind it":             {"vault-active", bare, 443, map[string]string{aws + "backend-protocol": "http"}, "proxies HTTP"},
		"TLS passthrough":            {"vault-active", bare, 443, map[string]string{"service.beta.kubernetes.io/do-loadbalancer-protocol": "https", "service.beta.kubernetes.io/do-loadbalancer-tls-passthrough": "true"}, ""},
		"HTTPS health check":         {"vault-active", bare, 443, map[string]string{aws + "healthcheck-protocol": "https"}, ""},
		"a certificate of OpenShift": {"vault-active", bare, 443, map[string]string{"service.beta.openshift.io/serving-cert-secret-name": "vault-tls"}, ""},
		"plain HTTP":                 {"vault-active", bare, 80, nil, "listens on port 80"},
		"within the cluster":         {"vault-active", corev1.ServiceTypeClusterIP, 80, map[string]string{aws + "ssl-cert": "x"}, ""},
		"of another Service":         {"shop", bare, 80, nil, ""},
	} {
		s := &corev1.Service{
			Namespace: "vault", Name: c.service, Annotations: c.annotations,
			Spec: corev1.ServiceSpec{Type: c.kind, Selector: map[string]string{"a": "b"}, Ports: []corev1.ServicePort{{Port: c.port}}},
		}
		got := strings.Join(clusterOf(t, []runtime.Object{s}).discover(t).Unnamed, "; ")
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestEndTLS(t *testing.T) {
	routes := []Route{{Host: "vault.example.org", Passthrough: true}, {Host: "*.apps.example.org"}}
	for name, want := range map[string]bool{"vault.example.org": false, "vault.apps.example.org": true, "vault.vault.svc": false, "": false} {
		if got := EndTLS(routes, name); got != want {
			t.Errorf("clients of %q see the certificate of an ingress: %t, want %t", name, got, want)
		}
	}
}
