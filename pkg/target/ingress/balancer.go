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
	// ofBalancer matches the annotations that configure a cloud load balancer, such as
	// service.beta.kubernetes.io/aws-load-balancer-ssl-cert, load-balancer.hetzner.cloud/protocol.
	ofBalancer = regexp.MustCompile(`(?i)load-?balancer|kubernetes\.io/elb\.`)
	// ofCertificate matches the annotations that give it a certificate for TLS termination.
	ofCertificate = regexp.MustCompile(`(?i)cert|tls-secret|tls-container`)
	// spokenHTTP matches the annotation values that make it an HTTP proxy.
	spokenHTTP = regexp.MustCompile(`(?i)^(https?|http2|http3)$`)
)

// findBalancers finds the Vault Services whose load balancer terminates TLS or accepts plain HTTP, instead of passing
// connections through. Their public host names are unknown.
func (f *finder) findBalancers(ctx context.Context) error {
	list, err := f.client.CoreV1().Services(f.vault.Namespace).List(ctx, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		return f.lacks("Service of type LoadBalancer", err)
	}
	if err != nil {
		return fmt.Errorf("listing Services in namespace %s: %w", f.vault.Namespace, err)
	}
	for i := range list.Items {
		s := &list.Items[i]
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer || !f.ownService(s.Namespace, s.Name) {
			continue
		}
		does := describeTermination(s)
		proxy := Proxy{Object: "Service " + s.Namespace + "/" + s.Name, LoadBalancer: true, Terminates: does != ""}
		if does == "" && slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == 80 }) {
			does = "listens on port 80, which clients use for plain HTTP"
		}
		if does != "" {
			f.found.Proxies = append(f.found.Proxies, proxy)
			f.found.Unnamed = append(f.found.Unnamed, proxy.Object+" of type LoadBalancer "+does)
		}
	}
	return nil
}

// describeTermination describes how the load balancer of a Service processes traffic. It returns "" for TLS passthrough.
func describeTermination(s *corev1.Service) string {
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
	return ""
}

// passesOn reports whether a load balancer with the protocol HTTPS still passes TLS through. DigitalOcean's does if
// configured to, and so does AWS's without a certificate, which has a separate annotation.
func passesOn(s *corev1.Service, name, value string) bool {
	return !strings.EqualFold(value, "http") &&
		(s.Annotations["service.beta.kubernetes.io/do-loadbalancer-tls-passthrough"] == "true" || strings.HasSuffix(name, "aws-load-balancer-backend-protocol"))
}
