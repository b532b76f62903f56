package sample

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// A pod whose host name differs from its pod name is sampled like any other.
func TestPodsWithOtherHostNames(t *testing.T) {
	for _, host := range []string{"vault-0.vault-internal.vault.svc.cluster.local", "node-a"} {
		s := &Sampler{pods: wire.Pods{"vault-0": "10.0.0.1", "vault-1": "10.0.0.2"}, hosts: map[string]string{}}
		for _, which := range []string{"first", "next"} {
			if !s.belongs("vault-0", host) {
				t.Errorf("the %s response of vault-0, with host name %s, is not attributed to it", which, host)
			}
		}
		if s.belongs("vault-0", "node-b") {
			t.Errorf("a response from node-b is attributed to vault-0, whose host name is %s", host)
		}
		if got := s.PodOf(host); got != "vault-0" {
			t.Errorf("%s is the host name of %q, want vault-0", host, got)
		}
	}
}

// An address may have been reassigned to another pod before its first response.
func TestAnotherPodIsDetectedByItsFirstResponse(t *testing.T) {
	s := &Sampler{pods: wire.Pods{"vault-0": "10.0.0.1", "vault-1": "10.0.0.2"}, hosts: map[string]string{}}
	for _, host := range []string{"vault-1", "vault-1.vault-internal"} {
		if s.belongs("vault-0", host) {
			t.Errorf("a response from %s is attributed to vault-0", host)
		}
	}
	for host, want := range map[string]string{"": "", "vault-1": "vault-1", "vault-1.vault-internal": "vault-1", "stranger": "stranger"} {
		if got := s.PodOf(host); got != want {
			t.Errorf("%q is %q, want %q", host, got, want)
		}
	}
}

// The pod that the response names may have been removed from the list at the same moment.
func TestARemovedPodIsNotMistakenForAnother(t *testing.T) {
	s := &Sampler{pods: wire.Pods{"vault-1": "10.0.0.1"}, hosts: map[string]string{}, states: map[string]map[string]state{"vault-0": {}}}
	if s.belongs("vault-1", "vault-0") {
		t.Error("a response from the removed pod vault-0 is attributed to vault-1")
	}
}
