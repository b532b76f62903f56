package ingress

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestTheAddressSelectsTheController(t *testing.T) {
	service := func(pod *corev1.Pod, clusterIP, public string) *corev1.Service {
		s := &corev1.Service{
			Namespace: pod.Namespace, Name: "controller",
			Spec: corev1.ServiceSpec{ClusterIPs: []string{clusterIP}, Selector: pod.Labels},
		}
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: public}}
		return s
	}
	public, private, unknown := controllerPod("public", "traefik"), controllerPod("private", "traefik"), controllerPod("other", "proxy")
	objects := []runtime.Object{
		class("nginx", "traefik.io/ingress-controller"), public, private, unknown,
		service(public, "192.0.2.1", "203.0.113.1"), service(private, "192.0.2.2", "203.0.113.2"), service(unknown, "192.0.2.3", "203.0.113.3"),
		service(controllerPod("stopped", "traefik"), "192.0.2.4", "203.0.113.4"),
	}
	for name, c := range map[string]struct {
		address string
		want    []string
	}{
		"load balancer of one installation":   {"203.0.113.2", []string{"pod private/traefik-0"}},
		"address of no Service":               {"203.0.113.9", []string{"pod private/traefik-0", "pod public/traefik-0"}},
		"cluster IP of an unknown controller": {"192.0.2.3", []string{"pod other/proxy-0"}},
		"cluster IP is never dialed directly": {"192.0.2.4", nil},
	} {
		route := ingressTo("vault", "vault-active", "vault.example.com", func(i *networkingv1.Ingress) {
			i.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: c.address}}
		})
		var got []string
		for _, e := range routesIn(t, append(slices.Clone(objects), route))[0].Entries {
			got = append(got, e.Name)
		}
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
