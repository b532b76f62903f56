package tenancy

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestLostTenantDataIsDetected(t *testing.T) {
	has := func() tenantSnapshot {
		return tenantSnapshot{accessor: "x", expires: "2026-05-01T13:00:00Z", policies: []string{"b", "a"}, secret: "of a", text: samplePlaintext, accounts: []string{"v-1"}}
	}
	turned := has()
	slices.Reverse(turned.policies)
	if err := matchResult(turned, equalSnapshot(has(), pair[0])); err != nil {
		t.Errorf("all is there: %v", err)
	}
	for want, lose := range map[string]func(*tenantSnapshot){
		"a different accessor": func(s *tenantSnapshot) { s.accessor = "y" },
		`its token's expiry time is "2026-05-01T14:00:00Z", previously "2026-05-01T13:00:00Z"`: func(s *tenantSnapshot) { s.expires = "2026-05-01T14:00:00Z" },
		`its token's policy list is "a", previously "a, b"`:                                    func(s *tenantSnapshot) { s.policies = []string{"a"} },
		`its secret is "", previously "of a"`:                                                  func(s *tenantSnapshot) { s.secret = "" },
		"its decrypted text is":                                                                func(s *tenantSnapshot) { s.text = "x" },
		`PostgreSQL accounts is "", previously "v-1"`:                                          func(s *tenantSnapshot) { s.accounts = nil },
		`PostgreSQL accounts is "v-1, v-2", previously "v-1"`:                                  func(s *tenantSnapshot) { s.accounts = append(s.accounts, "v-2") },
	} {
		broken := has()
		lose(&broken)
		if err := matchResult(broken, equalSnapshot(has(), pair[0])); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), `"y"`) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if err := matchResult(tenantSnapshot{}, equalSnapshot(tenantSnapshot{}, pair[0])); err == nil {
		t.Error("a token without an accessor passes for the same one")
	}
}

func TestEveryPodIsKilled(t *testing.T) {
	var states []target.PodState
	for _, name := range []string{"vault-0", "vault-1", "vault-2"} {
		states = append(states, target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}})
	}
	made, err := everyPod(&conformance.Case{})(t.Context(), states, states[0])
	if err != nil || made.Target() != "vault-0, vault-1, vault-2" {
		t.Errorf("it is of %s (%v), want of all", made.Target(), err)
	}
}
