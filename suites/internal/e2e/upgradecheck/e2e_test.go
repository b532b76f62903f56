//go:build e2e

package check

import (
	"encoding/json"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

// lab is a disposable Vault.
type lab struct {
	*thirdparty.Vault
	file string // its target file
}

// install deploys a single-pod Vault as the chart does.
func install(t *testing.T) *lab {
	t.Helper()
	config := harness.Config(t)
	kindenv.LoadVault(t, thirdparty.Setup{}.Version())
	l := &lab{}
	l.Vault, l.file = thirdparty.Standalone.ForTest(t, config)
	// Discover it again, this time with the token.
	found, err := target.Find(t.Context(), config, target.Options{File: l.file})
	harness.Must(t, err)
	l.Target = found
	return l
}

// configure changes Vault's configuration, which only the next start reads.
func configure(t *testing.T, vault *target.Target, change func(string) string) {
	t.Helper()
	maps := vault.Client.CoreV1().ConfigMaps(vault.Namespace)
	config, err := maps.Get(t.Context(), "vault-config", metav1.GetOptions{})
	harness.Must(t, err)
	for name, text := range config.Data {
		config.Data[name] = change(text)
	}
	_, err = maps.Update(t.Context(), config, metav1.UpdateOptions{})
	harness.Must(t, err)
}

func TestStandaloneVault(t *testing.T) {
	l := install(t)
	t.Run("the check changes nothing", l.changesNothing)
	t.Run("a test pod that is not isolated", l.reportsOpenNetwork)
	t.Run("every search", l.findsEveryChange) // last, because it breaks the configuration
}

// checkOnly prepares `vaultproof gate --check-only`, with its report on standard output.
func checkOnly(t *testing.T, flags ...string) *harness.Process {
	t.Helper()
	return harness.Command(t, append([]string{"gate", "--check-only", "--output", "json", "--artifacts", t.TempDir()}, flags...)...)
}

// checked decodes the output of checkOnly.
func checked(t *testing.T, p *harness.Process) (r report.Report) {
	t.Helper()
	harness.Must(t, json.Unmarshal([]byte(p.Stdout()), &r))
	return r
}
