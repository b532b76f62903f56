package ingress

import (
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
)

// Backend is a port of one of Vault's Services to which a route sends its clients.
type Backend struct {
	Service string
	// Port is a name or a number, as the route has it. It is empty if the route names none.
	Port string
}

// backend returns the Backend of a reference, or nothing if that is an alias in another namespace.
func (f *finder) backend(namespace, service, port string) []Backend {
	if !f.ownService(namespace, service) {
		return nil
	}
	return []Backend{{service, port}}
}

// portOf returns a decoded port, which is a name or a number, or "" if it is not set.
func portOf(value any) string {
	if n := number(value); n != 0 {
		return strconv.Itoa(n)
	}
	name, _ := value.(string)
	return name
}

// PortIn returns the port of its Service that a backend names. Like ingress-nginx and OpenShift, it also accepts the
// targetPort.
func (b Backend) PortIn(s corev1.Service) (corev1.ServicePort, bool) {
	i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
		return p.Name == b.Port || strconv.Itoa(int(p.Port)) == b.Port
	})
	if i < 0 {
		i = slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.TargetPort.String() == b.Port })
	}
	if i < 0 || b.Port == "" {
		return corev1.ServicePort{}, false
	}
	return s.Spec.Ports[i], true
}
