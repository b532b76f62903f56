package podspec

import (
	"cmp"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Port returns the number of a port, which may be the name of a TCP port of the containers. It is 0 if they do not
// declare that name.
func Port(port intstr.IntOrString, containers ...corev1.Container) int {
	if number := port.IntValue(); number != 0 {
		return number
	}
	for _, c := range containers {
		for _, p := range c.Ports {
			if p.Name == port.StrVal && p.Protocol != corev1.ProtocolUDP {
				return int(p.ContainerPort)
			}
		}
	}
	return 0
}

// TargetOf returns the port of the pods to which a port of a Service leads.
func TargetOf(p corev1.ServicePort) intstr.IntOrString {
	return cmp.Or(p.TargetPort, intstr.FromInt32(p.Port))
}

// proxyName matches the name or image of a sidecar that may forward clients to Vault.
var proxyName = regexp.MustCompile(`proxy|envoy|nginx|caddy|traefik|tunnel|socat`)

// LeadsToSidecar reports whether a port of a Service leads to another container than Vault's or a proxy.
func (p *Pod) LeadsToSidecar(port corev1.ServicePort, api int) bool {
	return slices.ContainsFunc(slices.Concat(p.Spec.Containers, p.Spec.InitContainers), func(c corev1.Container) bool {
		to := Port(TargetOf(port), c)
		declares := slices.ContainsFunc(c.Ports, func(own corev1.ContainerPort) bool { return int(own.ContainerPort) == to })
		return declares && to != api && c.Name != p.Container && !proxyName.MatchString(c.Name+" "+c.Image)
	})
}
