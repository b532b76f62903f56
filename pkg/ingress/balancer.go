package ingress

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var (
	// ofBalancer is in the annotations by which clouds set up the load balancer of a Service:
	// service.beta.kubernetes.io/aws-load-balancer-ssl-cert, load-balancer.hetzner.cloud/protocol.
	ofBalancer = regexp.MustCompile(`(?i)load-?balancer|kubernetes\.io/elb\.`)
	// ofCertificate is in those that give it a certificate, to end TLS with.
	ofCertificate = regexp.MustCompile(`(?i)cert|tls-secret|tls-container`)
	// spokenHTTP is the value of those that have it speak HTTP itself.
	spokenHTTP = regexp.MustCompile(`(?i)^(https?|http2|http3)$`)
)

// balancers finds the Services of Vault whose load balancer does more than pass connections on: it ends
// TLS, or takes plain HTTP. Each is told in words; by which public name it is reached is not known.
func (f *finder) balancers(ctx context.Context) ([]string, error) {
	list, err := f.client.CoreV1().Services(f.vault.Namespace).List(ctx, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		return nil, f.lacks("Service of type LoadBalancer", err)
	}
	if err != nil {
		return nil, fmt.Errorf("listing Services in namespace %s: %w", f.vault.Namespace, err)
	}
	var found []string
	for i := range list.Items {
		s := &list.Items[i]
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer || !f.ownService(s.Namespace, s.Name) {
			continue
		}
		if does := looksInto(s); does != "" {
			found = append(found, fmt.Sprintf("Service %s/%s of type LoadBalancer %s", s.Namespace, s.Name, does))
		}
	}
	return found, nil
}

// looksInto says what the load balancer of a Service does with what it passes on; empty if it passes TLS on
// as it is.
func looksInto(s *corev1.Service) string {
	for _, name := range slices.Sorted(maps.Keys(s.Annotations)) {
		value := s.Annotations[name]
		switch {
		case value == "" || value == "false" || !ofBalancer.MatchString(name) || strings.Contains(name, "health"):
		case ofCertificate.MatchString(name), strings.Contains(value, "tls-secret"):
			return "terminates TLS in front of Vault (annotation " + name + ")"
		case strings.HasSuffix(name, "protocol") && spokenHTTP.MatchString(value) && !passesOn(s, name, value):
			return fmt.Sprintf("proxies HTTP instead of passing TLS through (annotation %s: %s)", name, value)
		}
	}
	if slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == 80 }) {
		return "listens on port 80, which clients use for plain HTTP"
	}
	return ""
}

// passesOn reports whether a load balancer that is to speak HTTPS passes TLS on all the same: that of
// DigitalOcean if it is told to, and that of AWS without a certificate, which has an annotation of its own.
func passesOn(s *corev1.Service, name, value string) bool {
	return !strings.EqualFold(value, "http") &&
		(s.Annotations["service.beta.kubernetes.io/do-loadbalancer-tls-passthrough"] == "true" || strings.HasSuffix(name, "aws-load-balancer-backend-protocol"))
}
