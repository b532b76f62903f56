package routing

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
)

func TestOnlyTheActivePodIsRoutedTo(t *testing.T) {
	endpoint := func(address, pod string, labels map[string]string) target.Endpoint {
		return target.Endpoint{Service: "vault-active", Address: address, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod, Labels: labels}}}
	}
	active := endpoint("10.244.1.2", "vault-0", nil)
	for name, c := range map[string]struct {
		ready []target.Endpoint
		want  string
	}{
		"right":      {[]target.Endpoint{active, endpoint("fd00::2", "vault-0", nil)}, ""},
		"nothing":    {nil, "no ready endpoint"},
		"a sealed":   {[]target.Endpoint{active, endpoint("10.244.1.3", "vault-2", map[string]string{"vault-sealed": "true"})}, "routes to 10.244.1.3 (vault-2, labeled vault-sealed=true), want only vault-0"},
		"a stranger": {[]target.Endpoint{endpoint("10.244.9.9", "", nil)}, "routes to 10.244.9.9 (no Vault pod has this address)"},
	} {
		matcher := vaultmatch.RouteOnlyTo("vault-0")
		right, err := matcher.Match(c.ready)
		if err != nil || right != (c.want == "") || !right && !strings.Contains(matcher.FailureMessage(c.ready), c.want) {
			t.Errorf("%s: %t (%v), want %q", name, right, err, c.want)
		}
	}
}

func TestAServiceNamedActiveRoutesToNoStandby(t *testing.T) {
	to := func(pods ...string) (endpoints []target.Endpoint) {
		for _, pod := range pods {
			var e target.Endpoint
			e.Pod.Name = pod
			endpoints = append(endpoints, e)
		}
		return endpoints
	}
	if err := noStandby("vault-active", to("vault-0", "vault-1"), "vault-0"); err == nil || !strings.Contains(err.Error(), "standbys vault-1,") {
		t.Errorf("with a standby: %v", err)
	}
	if err := noStandby("other-active", to("vault-0", ""), "vault-0"); err != nil {
		t.Errorf("with the active pod and a pod of another Vault: %v", err)
	}
}

func TestAStraySliceIsNamedInTheFix(t *testing.T) {
	endpoints := []target.Endpoint{{Service: "vault-active", Address: "10.0.0.1", StraySlice: "old"}}
	err := mismatch(t, endpoints, routeOnlyTo("vault-0", false))
	if !strings.Contains(fmt.Sprint(err), "EndpointSlice old lists 10.0.0.1") {
		t.Errorf("the error is %v", err)
	}
	cause, _ := withStraySlice(wrongEndpoints, endpoints, "vault-0")
	if !strings.Contains(cause.Fix, "EndpointSlice old") {
		t.Errorf("the fix is %q", cause.Fix)
	}
}
