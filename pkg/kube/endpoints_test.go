package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

func TestReadyEndpointsFindPodsByAddress(t *testing.T) {
	pod := corev1.Pod{Name: "a", Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.0.0.1"}}}}
	for name, c := range map[string]struct{ address, ref, want string }{
		"no reference":       {"10.0.0.1", "", "a"},
		"a wrong reference":  {"10.0.0.1", "b", "a"},
		"a former address":   {"10.0.0.2", "a", "10.0.0.2"},
		"a deleted pod":      {"10.0.0.2", "b", "b"},
		"an unknown address": {"10.0.0.2", "", "10.0.0.2"},
	} {
		listed := discoveryv1.Endpoint{Addresses: []string{c.address}}
		if c.ref != "" {
			listed.TargetRef = &corev1.ObjectReference{Kind: "Pod", Name: c.ref}
		}
		got := ReadyEndpoints([]discoveryv1.EndpointSlice{{Endpoints: []discoveryv1.Endpoint{listed}}}, []corev1.Pod{pod})
		if got[0].Name != c.want {
			t.Errorf("%s: got %s, want %s", name, got[0].Name, c.want)
		}
	}
}
