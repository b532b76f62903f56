package vaulttest

import (
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
)

func TestSettingsChangeTheManifests(t *testing.T) {
	g := NewWithT(t)
	config := corev1apply.ConfigMap("vault-config", "").WithData(map[string]string{"extra.hcl": `max_lease_ttl = "900h"`})
	settings := &Settings{CPU: "123m", Memory: "1234Mi", Volume: "77Gi", Patches: []runtime.ApplyConfiguration{config}}
	patches, err := settings.patches()
	g.Expect(err).NotTo(HaveOccurred())
	objects, err := stack.Render(stack.Options{
		Namespace: "payments", Patches: patches,
		Custody: stack.Custody{Project: "any", Audience: "any", CIDRs: []string{"192.0.2.0/24"}},
	})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(objects.Find("StatefulSet", "vault").MarshalJSON()).To(And(
		MatchRegexp(`"limits":{[^}]*"memory":"1234Mi"`), ContainSubstring(`"requests":{"cpu":"123m"`),
		ContainSubstring(`"storage":"77Gi"`),
	))
	g.Expect(objects.Find("ConfigMap", "vault-config").Object["data"]).
		To(And(HaveKeyWithValue("extra.hcl", ContainSubstring("900h")), HaveKey("vault.hcl")))
}
