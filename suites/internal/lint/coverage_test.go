package lint

import (
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func withImage(image string) []string { return []string{"hashicorp/vault:2.0.4", image} }

func TestResultLineNamesAnUncoveredUpgrade(t *testing.T) {
	for _, c := range []struct{ from, next, to, want string }{
		{"hashicorp/vault:1.13.4", "hashicorp/vault:1.14.0", "", "starts at Vault 1.16, and this Vault runs 1.13.4"},
		{"hashicorp/vault:2.0.4", "hashicorp/vault:2.0.4", "3.0.0", "the new version is 3.0.0"},
		{"openbao/openbao:2.4.0", "openbao/openbao:2.5.0", "", "does not cover OpenBao"},
		{"hashicorp/vault:2.0.4", "hashicorp/vault:latest", "", "is not a version"},
		{"hashicorp/vault:latest", "hashicorp/vault:latest", "", ""},
		{"openbao/openbao:2.5.0", "openbao/openbao:2.5.0", "", ""},
		{"hashicorp/vault:2.0.3", "hashicorp/vault:2.0.4", "", ""},
	} {
		result := run(t, edited(t, withImage(c.next)...), Options{Base: parse(t, edited(t, withImage(c.from)...)), To: c.to})
		g := NewWithT(t)
		g.Expect(result.summary()).To(ContainSubstring(c.want), "%v", c)
		g.Expect(strings.Contains(result.summary(), "breaking changes")).To(Equal(c.want != ""), "%v", c)
	}
}

func TestAzureSealWithWorkloadIdentity(t *testing.T) {
	azure := withSeal(`seal "azurekeyvault" { vault_name = "a", key_name = "b" }`)
	identity := []string{"labels: {app: vault}", "labels: {app: vault, azure.workload.identity/use: 'true'}"}
	secret := addEnv("{name: AZURE_CLIENT_SECRET, valueFrom: {secretKeyRef: {name: azure, key: secret}}}")
	for name, c := range map[string]struct {
		edits []string
		want  Status
	}{
		"workload identity": {slices.Concat(azure, identity), Failed},
		"managed identity":  {azure, Passed},
		"client secret":     {slices.Concat(azure, identity, secret), Passed},
		"other seal":        {identity, Passed},
	} {
		result := run(t, edited(t, append(withImage("hashicorp/vault:1.18.4"), c.edits...)...), Options{To: "1.18.5"})
		NewWithT(t).Expect(result.check("azure-seal-workload-identity").Status).To(Equal(c.want), name)
	}
}
