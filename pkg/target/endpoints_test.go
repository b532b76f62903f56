package target

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
)

func TestActiveEndpoints(t *testing.T) {
	vault := map[string]string{NameLabel: NameValue}
	pod := func(name string, phase corev1.PodPhase, labels map[string]string, ips ...string) *corev1.Pod {
		p := &corev1.Pod{Namespace: "vault", Name: name, Labels: labels, Status: corev1.PodStatus{Phase: phase}}
		for _, ip := range ips {
			p.Status.PodIPs = append(p.Status.PodIPs, corev1.PodIP{IP: ip})
		}
		return p
	}
	sliceOf := func(name, service string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{
			Namespace: "vault", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: service},
			Endpoints: endpoints,
		}
	}
	yes, no := true, false
	named := &corev1.ObjectReference{Kind: "Pod", Name: "vault-0"}
	client := fake.NewClientset(
		pod("vault-0", corev1.PodRunning, vault, "10.0.0.1", "fd00::1"), pod("vault-1", corev1.PodRunning, vault, "10.0.0.2"),
		pod("vault-old", corev1.PodFailed, vault, "10.0.0.1"), pod("twin", corev1.PodRunning, with(vault, RunLabel, "r"), "10.0.0.5"),
		sliceOf("v4", "vault-active",
			discoveryv1.Endpoint{Addresses: []string{"10.0.0.5"}},
			discoveryv1.Endpoint{Addresses: []string{"10.0.0.1"}, Conditions: discoveryv1.EndpointConditions{Ready: &yes}},
			discoveryv1.Endpoint{Addresses: []string{"10.0.0.2"}, Conditions: discoveryv1.EndpointConditions{Ready: &no}},
			discoveryv1.Endpoint{Addresses: []string{"10.0.0.9"}, TargetRef: named}), // its address before it was restarted
		sliceOf("v6", "vault-active", discoveryv1.Endpoint{Addresses: []string{"fd00::1"}}, discoveryv1.Endpoint{Addresses: []string{"10.0.0.1"}}),
		sliceOf("other", "vault", discoveryv1.Endpoint{Addresses: []string{"10.0.0.2"}}),
	)
	target := &Target{Client: client, Namespace: "vault", Selector: labels.SelectorFromSet(vault), ActiveService: "vault-active"}
	endpoints, err := target.ActiveEndpoints(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range endpoints {
		got = append(got, fmt.Sprintf("%s:%s=%s", e.Service, e.Address, e.Pod.Name))
	}
	if want := []string{"vault-active:10.0.0.1=vault-0", "vault-active:10.0.0.5=", "vault-active:10.0.0.9=", "vault-active:fd00::1=vault-0"}; !slices.Equal(got, want) {
		t.Errorf("the endpoints are %q, want %q", got, want)
	}

	for _, resource := range []string{"pods", "endpointslices"} {
		dead := fake.NewClientset()
		dead.PrependReactor("list", resource, func(kubetesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("the API server is away")
		})
		target.Client = dead
		if got, err := target.ActiveEndpoints(t.Context()); err == nil || !strings.Contains(err.Error(), "the API server is away") {
			t.Errorf("without %s the endpoints are %v (%v), want an error", resource, got, err)
		}
	}
	target.ActiveService = ""
	if _, err := target.ActiveEndpoints(t.Context()); err == nil || !strings.Contains(err.Error(), "no Service in namespace vault") {
		t.Errorf("without a Service: %v", err)
	}
}
