package target

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
)

func TestActiveServices(t *testing.T) {
	pod := func(name, ip string) *corev1.Pod {
		return &corev1.Pod{
			Name: name, Labels: labels.Set{"app": "vault", "pod": name},
			Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: ip}}},
		}
	}
	for name, c := range map[string]struct {
		service  string
		selector labels.Set
		address  string
		want     bool
	}{
		"pinned to one pod":      {"vault-active", labels.Set{"pod": "a"}, "", true},
		"pinned, with the label": {"vault-active", labels.Set{"pod": "a", ActiveLabel: "true"}, "", true},
		"all pods":               {"vault-active", labels.Set{"app": "vault"}, "", true},
		"another name":           {"vault-ui", labels.Set{"app": "vault", ActiveLabel: "true"}, "", true},
		"a Service per pod":      {"vault-a", labels.Set{"pod": "a", ActiveLabel: "true"}, "", false},
		"another Vault":          {"other-active", labels.Set{"app": "other"}, "", false},
		"no selector":            {"vault-active", nil, "10.0.0.2", true},
		"an external database":   {"db-active", nil, "10.0.0.9", false},
	} {
		service := &corev1.Service{Name: c.service, Spec: corev1.ServiceSpec{Selector: c.selector}}
		slice := &discoveryv1.EndpointSlice{
			Name: "manual", Labels: labels.Set{discoveryv1.LabelServiceName: c.service},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{c.address}}},
		}
		client := fake.NewClientset(pod("a", "10.0.0.1"), pod("b", "10.0.0.2"), service, slice)
		got, err := (&Target{Client: client, Selector: labels.Everything(), ActiveLabel: ActiveLabel}).ActiveServices(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(got, c.service) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
