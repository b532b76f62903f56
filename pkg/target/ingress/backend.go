package ingress

import (
	"context"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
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

// backendOf returns the Services and ports that lead to a target's Vault, as opposed to a sidecar such as an exporter.
func backendOf(ctx context.Context, t *target.Target, more ...string) (Vault, error) {
	v := Vault{Namespace: t.Namespace, Services: slices.Concat([]string{t.ActiveService, t.HeadlessService}, t.ClientServices, more)}
	template, err := t.Template(ctx)
	if err != nil {
		return v, err
	}
	pod := podspec.Pod{Container: t.Container, Spec: template.Spec}
	if len(pod.Spec.Containers)+len(pod.Spec.InitContainers) == 1 {
		return v, nil
	}
	services, err := t.Services(ctx)
	if err != nil {
		return v, err
	}
	v.omitPorts(services, pod, t.Port())
	return v, nil
}

// omitPorts excludes the Service ports that lead to a sidecar. If no client Service has another port,
// clients must reach Vault through a sidecar, so nothing is excluded.
func (v *Vault) omitPorts(services []corev1.Service, pod podspec.Pod, api int) {
	var ports, entire []string
	direct := false
	for _, s := range services {
		if !slices.Contains(v.Services, s.Name) {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(s.Spec.Ports), func(p corev1.ServicePort) bool { return !pod.LeadsToSidecar(p, api) })
		if len(others) == len(s.Spec.Ports) {
			entire = append(entire, s.Name)
		} else if s.Spec.ClusterIP != corev1.ClusterIPNone {
			direct = true
		}
		for _, p := range others {
			ports = append(ports, s.Name+":"+strconv.Itoa(int(p.Port)))
			if p.Name != "" {
				ports = append(ports, s.Name+":"+p.Name)
			}
		}
	}
	if direct {
		v.sidecarPorts, v.Services = ports, slices.DeleteFunc(v.Services, func(name string) bool { return slices.Contains(entire, name) })
	}
}

// portLeadsToVault is like leadsToVault for one port of the Service, given by its name or number.
func (f *finder) portLeadsToVault(namespace, name, port string) bool {
	return f.leadsToVault(namespace, name) && !(namespace == f.vault.Namespace && slices.Contains(f.vault.sidecarPorts, name+":"+port))
}
