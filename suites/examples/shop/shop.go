// Package shop is an application that reads a secret through its Vault Agent. The agent runs in a pod, so its requests
// take the real network path to Vault.
package shop

import (
	"bytes"
	"context"
	_ "embed"
	"testing"
	"text/template"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"sigs.k8s.io/e2e-framework/klient/decoder"
	"sigs.k8s.io/e2e-framework/klient/k8s/resources"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

//go:embed shop.yaml
var manifests string

// Deploy starts the application as a new tenant, and returns a function that makes one of its requests.
func Deploy(t *testing.T, vault *vaulttest.Vault, vaultAddress string) func(context.Context) error {
	g, tenant := NewWithT(t), vault.Tenant(t, "shop")
	g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "payments", map[string]any{"key": "42"})).NotTo(BeNil())

	var text bytes.Buffer
	values := map[string]any{"Vault": vault, "Tenant": tenant, "Address": vaultAddress}
	g.Expect(template.Must(template.New("").Parse(manifests)).Execute(&text, values)).To(Succeed())
	cluster, err := resources.New(vault.Target.Config)
	g.Expect(err).NotTo(HaveOccurred())
	create := decoder.CreateHandler(cluster)
	g.Expect(decoder.DecodeEach(t.Context(), &text, create, decoder.MutateNamespace(tenant.Namespace))).To(Succeed())

	agent, err := api.NewClient(&api.Config{Address: "http://" + vault.Forward(t, tenant.Namespace, "shop", 8100)})
	g.Expect(err).NotTo(HaveOccurred())
	agent.ClearToken() // the agent adds its own
	return func(ctx context.Context) error {
		_, err := agent.KVv2(tenant.KV).Get(ctx, "payments")
		return err
	}
}
