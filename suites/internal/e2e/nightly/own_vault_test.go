//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/receiver"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

const chartNamespace = "shape-nightly"

// ownVaultOverlay limits the documented overlay to one fault, with a budget that a busy machine meets.
const ownVaultOverlay = `
resources: [../overlays/own-vault]
generatorOptions: {disableNameSuffixHash: true}
secretGenerator:
  - {name: vaultproof-exports, namespace: vaultproof-system, literals: ["WEBHOOK=%s/webhook"]}
configMapGenerator:
  - {name: vaultproof-settings, namespace: vaultproof-system, behavior: merge, literals: ["budgets.yaml=RES-01: 40s"]}
patches:
  - target: {kind: CronJob}
    patch: |-
      - {op: add, path: /spec/suspend, value: true}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -namespace=` + chartNamespace + `}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -budgets=/settings/budgets.yaml}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: "-run-checks=ACT-01,RES-01,RES-10"}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -trials=1}
`

func TestOwnVaultWithoutAStoredToken(t *testing.T) {
	g := NewWithT(t)
	config, client := harness.Config(t), harness.Client(t)
	sink := receiver.Start(t, client)
	objects := render(t, ownVaultOverlay, sink.URL)
	loadSuitesImage(t)
	_, admin := deployChartVault(t, 3, shape.Transit)
	granted.For(t, admin, access.Failover) // the CronJob gets its roles and its policy, but not its token
	allowLogin(t, admin, "vaultproof-nightly", access.Account, accesstest.Policy)

	code, log := installCronJob(t, config, client, objects).run(t, "own-vault")
	t.Logf("the job's log:\n%s", log)
	g.Expect(code).To(BeZero())
	got := sink.Take()
	g.Expect(got.Message.Verdict).To(Equal(report.VerdictPassed))
	g.Expect(got.Series).NotTo(BeEmpty())
	g.Expect(log).NotTo(MatchRegexp(`hvs\.[\w-]{20}|eyJ[\w-]+\.eyJ`), "a token or a JWT is in the log")
	g.Expect(admin.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		g.Expect(vaultclient.List(ctx, root, "identity/entity/id")).To(HaveLen(1), "the job did not log in")
		g.Expect(vaultclient.List(ctx, root, "sys/leases/lookup/auth/kubernetes/login")).To(BeEmpty(), "its token is still valid")
		return nil
	})).To(Succeed())
}

// deployChartVault deploys a Vault until the test ends. The target has its root token.
func deployChartVault(t *testing.T, replicas int, unsealer shape.Unsealer) (*shape.Vault, *target.Target) {
	config := harness.Config(t)
	image, err := shape.LoadVault(t.Context(), kindenv.Environment(t), kindenv.Nodes(t), images.PortableVault)
	harness.Must(t, err)
	vault, err := shape.New(config, shape.Shape{
		Name: "nightly", InNamespace: chartNamespace, Image: image,
		ReadyOnly: true, Replicas: replicas, Storage: shape.Raft, Unsealer: unsealer,
	})
	harness.Must(t, err)
	harness.Cleanup(t, vault.Remove)
	harness.Must(t, vault.Deploy(t.Context()))
	tokenFile := filepath.Join(t.TempDir(), "token")
	harness.Must(t, os.WriteFile(tokenFile, []byte(vault.Token), 0o600))
	admin, err := target.Find(t.Context(), config, target.Options{Namespace: chartNamespace, TokenFile: tokenFile})
	harness.Must(t, err)
	return vault, admin
}

// allowLogin configures Kubernetes auth until the test ends, as the manual does.
func allowLogin(t *testing.T, admin *target.Target, role, account, policy string) {
	config := map[string]any{"kubernetes_host": "https://kubernetes.default.svc"}
	binding := map[string]any{
		"bound_service_account_names": account, "bound_service_account_namespaces": access.Namespace,
		"audience": "vaultproof", "token_policies": policy, "token_ttl": "1h",
	}
	if admin.Custody != nil { // the stack
		ca, err := admin.Client.CoreV1().ConfigMaps(admin.Namespace).Get(t.Context(), "kube-root-ca.crt", metav1.GetOptions{})
		harness.Must(t, err)
		config["kubernetes_ca_cert"], config["disable_local_ca_jwt"] = ca.Data["ca.crt"], true
		delete(binding, "audience")
	}
	harness.Must(t, admin.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		harness.Must(t, root.Sys().EnableAuthWithOptionsWithContext(ctx, "kubernetes", &api.EnableAuthOptions{Type: "kubernetes"}))
		_, configErr := root.Logical().WriteWithContext(ctx, "auth/kubernetes/config", config)
		_, roleErr := root.Logical().WriteWithContext(ctx, "auth/kubernetes/role/"+role, binding)
		return errors.Join(configErr, roleErr)
	}))
	cleanUpVault(t, admin, func(ctx context.Context, root *api.Client) error {
		return root.Sys().DisableAuthWithContext(ctx, "kubernetes")
	})
}

func cleanUpVault(t *testing.T, admin *target.Target, do func(context.Context, *api.Client) error) {
	harness.Cleanup(t, func(ctx context.Context) error { return admin.WithRoot(ctx, do) })
}
