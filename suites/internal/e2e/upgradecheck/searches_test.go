//go:build e2e

package check

import (
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// future is a version that the test treats as introducing every change. The list of changes covers it.
const future = "2.0.99"

// impossible maps the changes that cannot be triggered on this Vault to the reason.
var impossible = map[string]string{
	"duplicate-policy-attributes": "Vault takes no such policy any more", "duplicate-policy-attributes-for-good": "the same",
	"duplicate-settings-for-good": "the variable that allows them would hide duplicate-settings",
	"audit-mode":                  "Vault takes no such device any more", "audit-prefix": "the same",
	"azure-roles": "Vault takes no such role any more", "azure-variables": "an image that was built here has no Azure login",
	"aws-variables": "only Enterprise has workload identities", "license-entitlement": "only Enterprise has licences",
	"removed-plugins": "this version marks none", "removed-centrify": "the same",
	"image-ipc-lock": "the chart's defaults are affected, which TestChartDefaults covers", "image-mlock": "the running pod has no IPC_LOCK to depend on",
	"aws-auto-join": "only a manual check", "sealwrap-raft-quorum-failures": "the same", "strict-azure": "the same", "ldap-dn-search": "the same",
	"postgresql-azure-identity": "the same", "plugins-outside-directory": "the same", "lowercase-names": "the same",
	"denied-folder-listing": "the same", "strict-scim": "the same", "ldap-manual-rotation": "the same",
	"strict-audit-prefix": "the same", "lowercase-users-and-groups": "the same", "dotted-policy-names": "the same",
	"denied-trailing-slash": "the same", "sign-verbatim-ca": "the same", "capped-not-after": "the same",
	"join-retry-canceled": "the same", "join-refuses-auto-join": "the same",
}

// findsEveryChange verifies that each change is found on a real Vault after it is triggered, and not before.
func (l *lab) findsEveryChange(t *testing.T) {
	known, err := upgrade.Changes("")
	harness.Must(t, err)
	for i := range known {
		known[i].Introduced, known[i].Gone, known[i].Variable = []string{future}, nil, ""
	}
	text, err := yaml.Marshal(known)
	harness.Must(t, err)
	file := filepath.Join(t.TempDir(), "changes.yaml")
	harness.Must(t, os.WriteFile(file, text, 0o600))
	found := func() (map[string]bool, *upgrade.Result) {
		r, err := upgrade.Check(t.Context(), l.Target, upgrade.Options{To: future, Changes: file})
		harness.Must(t, err)
		ids := map[string]bool{}
		for _, f := range r.Findings {
			ids[f.ID] = true
		}
		return ids, r
	}
	harness.Must(t, l.Target.WithProvisioner(t.Context(), func(client *api.Client) error { return audited(t.Context(), client) }))
	before, r := found()
	for _, u := range r.Unread {
		t.Errorf("%s was not inspected despite the root token: %s", u.Part, u.Why)
	}
	l.reproduce(t)
	after, r := found()
	l.tryShippedPolicy(t, upgrade.Options{To: future, Changes: file})
	for _, c := range known {
		switch {
		case c.Look == "" || c.Look == "every-vault" || impossible[c.ID] != "":
		case before[c.ID]:
			t.Errorf("%s is found before anything was provoked", c.ID)
		case !after[c.ID]:
			t.Errorf("%s was provoked and is not found; unread: %+v", c.ID, r.Unread)
		}
	}
}

// tryShippedPolicy verifies that the policy in deploy/access allows everything that the check reads.
func (l *lab) tryShippedPolicy(t *testing.T, opts upgrade.Options) {
	t.Helper()
	token := ""
	err := l.Target.WithProvisioner(t.Context(), func(client *api.Client) error {
		if err := client.Sys().PutPolicyWithContext(t.Context(), "upgrade-check", access.UpgradeCheck.Policy()); err != nil {
			return err
		}
		made, err := client.Auth().Token().CreateWithContext(t.Context(), &api.TokenCreateRequest{Policies: []string{"upgrade-check"}, TTL: "10m"})
		if err == nil {
			token = made.Auth.ClientToken
		}
		return err
	})
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(filepath.Join(filepath.Dir(l.file), "token"), []byte(token), 0o600))
	vault, err := target.Find(t.Context(), l.Target.Config, target.Options{File: l.file})
	harness.Must(t, err)
	r, err := upgrade.Check(t.Context(), vault, opts)
	harness.Must(t, err)
	for _, u := range r.Unread {
		t.Errorf("a token with the policy of deploy/access may not read the %s: %s", u.Part, u.Why)
	}
}

func audited(ctx context.Context, client *api.Client) error {
	return client.Sys().EnableAuditWithOptionsWithContext(ctx, "log", &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": "stdout"}})
}

// oddRequest requests a path with an empty segment. Vault's client would clean the path, and so would the server if it
// were not escaped.
func oddRequest(ctx context.Context, client *api.Client) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Address()+"/v1/cubbyhole/a%2F%2Fb", http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", client.Token())
	response, err := client.CloneConfig().HttpClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// reproduce triggers every change that this Vault can be affected by.
func (l *lab) reproduce(t *testing.T) {
	t.Helper()
	n := new(big.Int).Lsh(big.NewInt(1), 8999)
	raw, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: n.Add(n, big.NewInt(1)), E: 65537})
	harness.Must(t, err)
	large := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: raw}))
	type write struct {
		path string
		data map[string]any
	}
	err = l.Target.WithProvisioner(t.Context(), func(client *api.Client) error {
		for _, w := range []write{
			{"sys/policies/acl/lab", map[string]any{"policy": `
path "secret/a" { capabilities = ["update"] denied_parameters = { "x" = ["1"] } allowed_parameters = { "y" = ["1"] } }
path "secret/B" { capabilities = ["read"] }
path "secret/b" { capabilities = ["deny"] }
path "sys/internal/counters/activity/export" { capabilities = ["read"] }
path "identity/entity/merge" { capabilities = ["update"] }
path "sys/mounts/auth/*" { capabilities = ["read"] }
path "secret/{{identity.entity.name}}" { capabilities = ["read"] }`}},
			{"identity/entity", map[string]any{"name": "a+b"}},
			{"sys/auth/jwt", map[string]any{"type": "jwt"}},
			{"auth/jwt/config", map[string]any{"jwt_validation_pubkeys": []string{large}}},
			{"auth/jwt/role/ci", map[string]any{"role_type": "jwt", "user_claim": "sub", "bound_subject": "ci"}},
			{"sys/auth/kubernetes", map[string]any{"type": "kubernetes"}},
			{"auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc"}},
			{"auth/kubernetes/role/app", map[string]any{"bound_service_account_names": "app", "bound_service_account_namespaces": "app"}},
			{"sys/mounts/pki", map[string]any{"type": "pki"}},
			{"pki/config/cluster", map[string]any{"path": "https://vault." + thirdparty.Namespace + ":8200/v1/pki"}},
			{"pki/config/acme", map[string]any{"enabled": true, "default_directory_policy": "sign-verbatim"}},
		} {
			if _, err := client.Logical().WriteWithContext(t.Context(), w.path, w.data); err != nil {
				return err
			}
		}
		_, _ = client.Logical().ReadWithContext(t.Context(), "sys/internal/counters/tokens") // the endpoint is already removed
		return oddRequest(t.Context(), client)
	})
	harness.Must(t, err)
	configure(t, l.Target, func(string) string {
		return "ui = true\nui = true\nstorage \"raft\" {\n  path = \"/vault/data\"\n}\nha_storage \"gcs\" {\n}\nrequest_limiter {\n  disable = true\n}\n" +
			"seal \"azurekeyvault\" {\n}\n"
	})
	sets := l.Target.Client.AppsV1().StatefulSets(thirdparty.Namespace)
	set, err := sets.Get(t.Context(), "vault", metav1.GetOptions{})
	harness.Must(t, err)
	set.Spec.Template.Labels["azure.workload.identity/use"] = "true"
	c := &set.Spec.Template.Spec.Containers[0] // does not affect the running pod
	c.Image = "hashicorp/vault:1.21.1-ubi"
	c.Command = nil // the entrypoint of the image
	c.Env = slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "SKIP_SETCAP" })
	c.Env = append(c.Env, corev1.EnvVar{Name: "VAULT_CLUSTER_ADDR", Value: "https://fd00::1:8201"})
	c.ReadinessProbe.Exec.Command = []string{"sh", "-c", "curl -k https://127.0.0.1:8200/v1/sys/health"}
	c.SecurityContext.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
	if _, err := sets.Update(t.Context(), set, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
}
