//go:build e2e

package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/issuer"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// TestNextStart breaks what only a restart would load, on a Vault whose configuration an init container writes.
func TestNextStart(t *testing.T) {
	ctx := t.Context()
	config := harness.Config(t)
	image := kindenv.LoadVault(t, images.PortableVault)
	deployed, err := shape.New(config, shape.Shape{
		Name: "next-start", Image: image, Replicas: 1, Storage: shape.Raft, Unsealer: shape.Transit, TLS: true, InitConfig: true,
	})
	harness.Must(t, err)
	harness.Cleanup(t, deployed.Remove)
	harness.Must(t, deployed.Deploy(ctx))
	token := filepath.Join(t.TempDir(), "token")
	harness.Must(t, os.WriteFile(token, []byte(deployed.Token), 0o600))
	vault, err := target.Find(ctx, config, target.Options{Namespace: deployed.Namespace(), TokenFile: token})
	harness.Must(t, err)

	expect := func(testPod bool, answer upgrade.Answer, want ...string) {
		t.Helper()
		r, err := upgrade.Check(ctx, vault, upgrade.Options{To: image, Twin: testPod})
		harness.Must(t, err)
		var out strings.Builder
		harness.Must(t, r.Print(&out))
		if r.Answer() != answer {
			t.Errorf("want %s:\n%s", answer, &out)
		}
		for _, one := range want {
			if !strings.Contains(out.String(), one) {
				t.Errorf("%q is missing from:\n%s", one, &out)
			}
		}
	}
	configMaps, secrets := vault.Client.CoreV1().ConfigMaps(vault.Namespace), vault.Client.CoreV1().Secrets(vault.Namespace)
	configure := func(replacements ...string) {
		t.Helper()
		configMap, err := configMaps.Get(ctx, "vault-config", metav1.GetOptions{})
		harness.Must(t, err)
		for key, text := range configMap.Data {
			configMap.Data[key] = strings.NewReplacer(replacements...).Replace(text)
		}
		_, err = configMaps.Update(ctx, configMap, metav1.UpdateOptions{})
		harness.Must(t, err)
	}
	expect(true, upgrade.Go, "It accepted ", "removed seal", "removed the variables VAULT_TOKEN", "volume data: replaced")

	configure("/vault/data", "/vault/data/new", `"autounseal"`, `"other"`)
	expect(false, upgrade.No, "the storage path is /vault/data/new", `key_name of seal "transit" is "other"`)

	configure(`storage "raft"`, `storage "file"`)
	ca, err := issuer.NewCA("other", time.Hour)
	harness.Must(t, err)
	other, err := ca.Server("vault", []string{"localhost"}, time.Hour)
	harness.Must(t, err)
	secret, err := secrets.Get(ctx, "vault-tls", metav1.GetOptions{})
	harness.Must(t, err)
	secret.Data["tls.key"] = other.Key
	_, err = secrets.Update(ctx, secret, metav1.UpdateOptions{})
	harness.Must(t, err)
	harness.Must(t, secrets.Delete(ctx, "transit-token", metav1.DeleteOptions{}))
	expect(false, upgrade.No, "the private key does not match the certificate", `configures storage "file", but the pods run on storage "raft"`, "transit-token: does not exist")
}
