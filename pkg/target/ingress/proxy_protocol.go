package ingress

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

var (
	// enablesProxyProtocol matches the names of the annotations that enable the PROXY protocol, such as
	// service.beta.kubernetes.io/aws-load-balancer-proxy-protocol and load-balancer.hetzner.cloud/uses-proxyprotocol.
	enablesProxyProtocol = regexp.MustCompile(`(?i)proxy[-_]?protocol|ppv2`)
	// proxyProtocolFeature matches the values with which AWS's and IBM's lists of features enable it.
	proxyProtocolFeature = regexp.MustCompile(`(^|,)\s*(proxy_protocol_v2\.enabled\s*=\s*true|proxy-protocol)\s*(,|$)`)
	// toBackend matches the annotations of HAProxy's ingress controllers. Those of others concern their own clients.
	toBackend = regexp.MustCompile(`^(haproxy\.org/send-|haproxy-ingress\.github\.io/|ingress\.kubernetes\.io/)proxy-protocol$`)
	// portList matches a value that limits an annotation to some ports. A single digit is a version or a Boolean.
	portList = regexp.MustCompile(`^\d{2,}(\s*,\s*\d+)*$`)
)

func isOff(value string) bool {
	return slices.Contains([]string{"", "0", "false", "no", "none", "off", "disabled"}, strings.ToLower(strings.TrimSpace(value)))
}

// hasPort reports whether a comma-separated list has the number or the name of a port.
func hasPort(list string, port corev1.ServicePort) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(item string) bool {
		item = strings.TrimSpace(item)
		return item == strconv.Itoa(int(port.Port)) || item == port.Name && item != ""
	})
}

// ProxyProtocolOf returns the annotation with which the load balancer of a Service sends a PROXY protocol header to a
// port, or "" if it has none.
func ProxyProtocolOf(s corev1.Service, port corev1.ServicePort) string {
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(s.Annotations)) {
		switch value := s.Annotations[name]; {
		case isOff(value), strings.Contains(name, "health"), toBackend.MatchString(name):
		case portList.MatchString(value) && !hasPort(value, port):
		case enablesProxyProtocol.MatchString(name), proxyProtocolFeature.MatchString(value):
			return name
		}
	}
	return ""
}

// proxyProtocolOfIngress is like ProxyProtocolOf for the annotations of an Ingress.
func proxyProtocolOfIngress(annotations map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		if toBackend.MatchString(name) && !isOff(annotations[name]) {
			return name
		}
	}
	return ""
}

// BalancerTLS reports whether the load balancer of a Service opens a TLS connection of its own to a port. known is false
// if it passes connections through, and for providers other than AWS.
func BalancerTLS(s corev1.Service, port corev1.ServicePort) (usesTLS, known bool) {
	const prefix = "service.beta.kubernetes.io/aws-load-balancer-"
	ports := cmp.Or(s.Annotations[prefix+"ssl-ports"], "*")
	terminates := s.Annotations[prefix+"ssl-cert"] != "" && (ports == "*" || hasPort(ports, port))
	protocol := strings.ToLower(cmp.Or(s.Annotations[prefix+"backend-protocol"], "tcp"))
	usesTLS = protocol == "https" || protocol == "ssl"
	return usesTLS, s.Spec.Type == corev1.ServiceTypeLoadBalancer && terminates && (usesTLS || protocol == "tcp" || protocol == "http")
}
