//go:build e2e

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// auditor names the service account, its bindings and the Vault policy.
const auditor = "vaultproof-audit"

// access is a kubeconfig file and a Vault token.
type access struct{ kubeconfig, token string }

// documentedAccess grants exactly the permissions in deploy/audit until the test ends. asAdmin provides a Vault client
// that may create the token.
func documentedAccess(t *testing.T, vault *target.Target, asAdmin func(context.Context, func(*api.Client) error) error) access {
	objects, err := kube.Decode(slices.Concat(audit.RBAC, audit.Bindings(vault.Namespace)))
	harness.Must(t, err)
	objects.Manage()
	client, err := kube.New(vault.Config)
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return client.Delete(ctx, objects) })
	harness.Must(t, client.Apply(t.Context(), objects))

	issued, err := vault.Client.CoreV1().ServiceAccounts(vault.Namespace).CreateToken(t.Context(), auditor, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	harness.Must(t, err)
	config, err := clientcmd.LoadFromFile(harness.Kubeconfig())
	harness.Must(t, err)
	config.AuthInfos = map[string]*clientcmdapi.AuthInfo{config.Contexts[config.CurrentContext].AuthInfo: {Token: issued.Status.Token}}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	harness.Must(t, clientcmd.WriteToFile(*config, path))

	var auth *api.SecretAuth
	harness.Must(t, asAdmin(t.Context(), func(c *api.Client) (err error) {
		auth, err = target.MakeToken(t.Context(), c, auditor, audit.Policy, "30m")
		return err
	}))
	// The token may not revoke itself. It has no permissions without its policy, and expires.
	harness.Cleanup(t, func(ctx context.Context) error {
		return asAdmin(ctx, func(c *api.Client) error { return target.RemoveRole(ctx, c, auditor) })
	})
	return access{path, auth.ClientToken}
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	harness.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
