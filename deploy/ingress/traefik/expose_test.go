package traefik

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

func TestLoadBalancerAllowsOnlyTheSpecifiedNetworks(t *testing.T) {
	inside := typed(t, rendered(t, Options{Overlay: "gke"}), "Service", "traefik", &corev1.Service{})
	if inside.Annotations[balancerType] != "Internal" || len(inside.Spec.LoadBalancerSourceRanges) > 0 {
		t.Errorf("the load balancer is external: %v", inside.Annotations)
	}
	office := []string{"198.51.100.0/24", "2001:db8::/32"}
	open := typed(t, rendered(t, Options{Overlay: "gke", AllowFrom: office}), "Service", "traefik", &corev1.Service{})
	if open.Annotations[balancerType] != "" || !slices.Equal(open.Spec.LoadBalancerSourceRanges, office) {
		t.Errorf("the load balancer is open to %v with annotations %v", open.Spec.LoadBalancerSourceRanges, open.Annotations)
	}
	intranet := []string{"10.0.0.0/8", "100.64.0.0/10"}
	narrow := typed(t, rendered(t, Options{Overlay: "gke", AllowFrom: intranet}), "Service", "traefik", &corev1.Service{})
	if narrow.Annotations[balancerType] != "Internal" || !slices.Equal(narrow.Spec.LoadBalancerSourceRanges, intranet) {
		t.Errorf("the load balancer for a private network is open to %v with annotations %v", narrow.Spec.LoadBalancerSourceRanges, narrow.Annotations)
	}
	for want, opts := range map[string]Options{
		"no load balancer": {Overlay: "kind", AllowFrom: office},
		`"the office"`:     {Overlay: "gke", AllowFrom: []string{"the office"}},
	} {
		if _, err := Render(opts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want it to contain %s", err, want)
		}
	}
}

// An external load balancer must not become internal unless the user requests that.
func TestExternalLoadBalancerStaysExternal(t *testing.T) {
	service := func(kind corev1.ServiceType, internal string, ranges ...string) *corev1.Service {
		return &corev1.Service{Namespace: Namespace, Name: loadBalancerService, Annotations: map[string]string{balancerType: internal},
			Spec: corev1.ServiceSpec{Type: kind, LoadBalancerSourceRanges: ranges}}
	}
	office := []string{"198.51.100.0/24"}
	for name, c := range map[string]struct {
		there    *corev1.Service
		requests []string
		want     []string
	}{
		"the first time":     {nil, nil, nil},
		"kind":               {service(corev1.ServiceTypeNodePort, ""), nil, nil},
		"internal":           {service(corev1.ServiceTypeLoadBalancer, "Internal"), nil, nil},
		"open to all":        {service(corev1.ServiceTypeLoadBalancer, ""), nil, []string{allAddresses}},
		"open to the office": {service(corev1.ServiceTypeLoadBalancer, "", office...), nil, office},
		"to be narrowed":     {service(corev1.ServiceTypeLoadBalancer, ""), office, office},
	} {
		client := fake.NewClientset()
		if c.there != nil {
			client = fake.NewClientset(c.there)
		}
		var f facts
		err := f.readBalancer(t.Context(), client)
		if got := f.stillOpen(Options{Overlay: "gke", AllowFrom: c.requests}); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: open to %v (%v), want %v", name, got, err, c.want)
		}
	}
}

// A public load balancer has another address, so the clients of the internal one would lose access to Vault.
func TestInternalLoadBalancerStaysInternal(t *testing.T) {
	service := func(balancer string) *corev1.Service {
		meta := metav1.ObjectMeta{Namespace: Namespace, Name: loadBalancerService, Annotations: map[string]string{balancerType: balancer}}
		return &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	}
	const intranet, office = "10.0.0.0/8", "198.51.100.0/24"
	for name, c := range map[string]struct {
		there   []runtime.Object
		allow   []string
		refused bool
	}{
		"internal, with a public network":  {[]runtime.Object{service("Internal")}, []string{intranet, office}, true},
		"internal, with a private network": {[]runtime.Object{service("Internal")}, []string{intranet}, false},
		"already public":                   {[]runtime.Object{service("")}, []string{office}, false},
		"new":                              {nil, []string{office}, false},
	} {
		f := documented
		if err := f.readBalancer(t.Context(), fake.NewClientset(c.there...)); err != nil {
			t.Fatal(err)
		}
		_, err := render(Options{Overlay: "gke", AllowFrom: c.allow}.withDefaults(), f)
		if (err != nil) != c.refused {
			t.Errorf("%s: error %v, want a refusal: %t", name, err, c.refused)
		}
		if err != nil && !strings.Contains(err.Error(), office) {
			t.Errorf("%s: error %v does not name the public network", name, err)
		}
	}
}

func TestALoadBalancerOutsideGKERequiresAllowFrom(t *testing.T) {
	_, err := Render(Options{Overlay: "minimal"})
	if err == nil || !strings.Contains(err.Error(), "`allowFrom: [CIDR]`") {
		t.Errorf("got %v, want the line to add", err)
	}
	everyone := []string{allAddresses}
	open := typed(t, rendered(t, Options{Overlay: "minimal", AllowFrom: everyone}), "Service", "traefik", &corev1.Service{})
	if !slices.Equal(open.Spec.LoadBalancerSourceRanges, everyone) {
		t.Errorf("the load balancer is open to %v", open.Spec.LoadBalancerSourceRanges)
	}
}
