package clients_test

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"text/template"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

//go:embed *.yaml
var manifests embed.FS

// TestClients takes Vault Agent and External Secrets through every ready-made fault, with their default settings and
// with tuned ones. The figures in suites/docs/clients.md are from one run of
//
//	make e2e NAME=examples EXAMPLE=clients ARGS=-short=false
//
// with Agent 2.0.1 and External Secrets 0.16.2, which refreshes every 2 s. After the faults other than Unreachable,
// Agent resumed within 4 s with either settings. Longer outages were not measured. This test uses Agent's API proxy;
// the example bugs tests its templates.
func TestClients(t *testing.T) {
	g, vault := NewWithT(t), vaulttest.Start(t, vaulttest.Options{RecoveryTimeout: 45 * time.Second})
	installExternalSecrets(t, vault)
	apps, tenants := vaulttest.Apps{}, []vaulttest.Tenant{}
	for _, variant := range []string{"default", "tuned"} {
		tenant := vault.TenantWith(t, variant, vaulttest.TenantOptions{TokenTTL: 15 * time.Second})
		g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "payments", map[string]any{"key": "42"})).NotTo(BeNil())
		for _, file := range []string{"agent.yaml", "external-secrets.yaml"} {
			var text strings.Builder
			g.Expect(template.Must(template.ParseFS(manifests, file)).Execute(&text, map[string]any{
				"Vault": vault, "Tenant": tenant, "Tuned": variant == "tuned", "Operator": images.ExternalSecretsRef,
			})).To(Succeed())
			vault.Apply(t, tenant.Namespace, text.String())
		}
		agent := vault.Forward(t, tenant.Namespace, "agent", 8100)
		apps["Agent, "+variant] = vaulttest.Get("http://" + agent + "/v1/" + tenant.KV + "/data/payments")
		apps["External Secrets, "+variant] = synced(vault, tenant)
		tenants = append(tenants, tenant)
	}
	revokeBoth := func(now faulttest.State) (fault.Fault, error) {
		return &fault.Func{Name: "token-revocation", Of: "both tenants", Do: func(ctx context.Context) (string, error) {
			for _, tenant := range tenants {
				revocation, err := tenant.RevokeTokens(now)
				if err == nil {
					_, err = revocation.Inject(ctx)
				}
				if err != nil {
					return "", err
				}
			}
			return "Vault denies a token of each tenant", nil
		}}, nil
	}

	columns := []string{"Agent, default", "Agent, tuned", "External Secrets, default", "External Secrets, tuned"}
	table := "| fault | Vault | " + strings.Join(columns, " | ") + " |\n" + strings.Repeat("| --- ", len(columns)+2) + "|"
	defer func() { t.Log("\n" + table) }()
	for _, row := range []struct {
		name  string
		fault vaulttest.Fault
		hold  time.Duration
	}{
		{"KillActive", vaulttest.KillActive, 0},
		{"DeleteActive", vaulttest.DeleteActive, 0},
		{"DrainActive", vaulttest.DrainActive, 0},
		{"PartitionActive", vaulttest.PartitionActive, 0},
		{"RestartAll", vaulttest.RestartAll, 0},
		{"RollingRestart", vaulttest.RollingRestart, 0},
		{"RevokeTokens", revokeBoth, 0},
		{"SealAll", vaulttest.SealAll, 10 * time.Second},
		{"Unreachable", vaulttest.Unreachable, time.Minute},
	} {
		t.Run(row.name, func(t *testing.T) {
			if testing.Short() && row.name != "Unreachable" {
				t.Skip("-short injects only the fault in which the settings make a difference")
			}
			results := vault.RunAll(t, vaulttest.Scenario{Fault: row.fault, Hold: row.hold}, apps)
			table += fmt.Sprintf("\n| `%s` | %.0f s |", row.name, results[columns[0]].Vault.Length().Seconds())
			for _, column := range columns {
				table += cell(results[column])
			}
			NewWithT(t).Expect(results["Agent, tuned"]).To(vaulttest.ResumeWithin(20 * time.Second))
		})
	}
}

func cell(r vaulttest.Result) string {
	if r.App.Open || r.App.CutShort && !r.Vault.CutShort {
		return fmt.Sprintf(" over %.0f s |", r.Lag.Seconds())
	}
	return fmt.Sprintf(" %.0f s |", r.Lag.Seconds())
}

// installExternalSecrets compiles the operator unless its image is cached, and installs its CRDs.
func installExternalSecrets(t *testing.T, vault *vaulttest.Vault) {
	g := NewWithT(t)
	env, err := environment.New(environment.Options{Images: images.Auto})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(env.LoadExternalSecrets(t.Context())).To(Succeed())
	definitions, err := images.ExternalSecretsCRDs(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	vault.Apply(t, "", string(definitions))
}

// synced fails while the ExternalSecret has missed a refresh. The Kubernetes Secret keeps its last value meanwhile.
func synced(vault *vaulttest.Vault, tenant vaulttest.Tenant) func(context.Context) error {
	path := "/apis/external-secrets.io/v1/namespaces/" + tenant.Namespace + "/externalsecrets/payments"
	return func(ctx context.Context) error {
		time.Sleep(250 * time.Millisecond) // limits the load on the API server
		raw, err := vault.Target.Client.Discovery().RESTClient().Get().AbsPath(path).DoRaw(ctx)
		if err != nil {
			return err
		}
		var secret struct {
			Status struct{ RefreshTime time.Time }
		}
		if err := json.Unmarshal(raw, &secret); err != nil {
			return err
		}
		if time.Since(secret.Status.RefreshTime) > 5*time.Second {
			return fmt.Errorf("%s/payments was not refreshed for 5s", tenant.Namespace)
		}
		return nil
	}
}
