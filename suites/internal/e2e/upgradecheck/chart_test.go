//go:build e2e

package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// TestChartDefaults runs the command on the defaults of HashiCorp's chart: one pod, no TLS and no audit device, here
// with auto-unseal. The command has only the permissions in deploy/access.
func TestChartDefaults(t *testing.T) {
	config := harness.Config(t)
	current, next := kindenv.LoadVault(t, images.PortableVault), kindenv.LoadVault(t, "2.0.1")
	supplied, err := kindenv.Environment(t).Builder().Vault(t.Context(), kindenv.Mode(t), "2.0.1")
	harness.Must(t, err)

	type expectation struct {
		flags string
		code  int
		want  []string
	}
	// Only the official image has the file capability that makes it require IPC_LOCK.
	withTestPod := expectation{"--to " + next, 0, []string{": GO", "- image-ipc-lock: ", "audit records could not be searched"}}
	if supplied.Vault.Source == images.OfficialImage {
		withTestPod.code, withTestPod.want = 1, []string{": NO", "rejected: the test pod"}
	}

	for _, s := range []shape.Shape{
		{Name: "check-raft", Storage: shape.Raft},
		{Name: "check-deployment", Storage: shape.File, Deployment: true},
	} {
		t.Run(s.Name, func(t *testing.T) {
			s.Image, s.Replicas, s.Unsealer = current, 1, shape.Transit
			vault, err := shape.New(config, s)
			harness.Must(t, err)
			harness.Cleanup(t, vault.Remove)
			harness.Must(t, vault.Deploy(t.Context()))
			token := filepath.Join(t.TempDir(), "token")
			harness.Must(t, os.WriteFile(token, []byte(vault.Token), 0o600))
			admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: token})
			harness.Must(t, err)
			user := granted.For(t, admin, access.UpgradeCheck)

			for _, c := range []expectation{
				withTestPod,
				{"--to 2.0.1 --twin=false", 1, []string{": NO", "does not add the IPC_LOCK capability", "upgrade to 2.0.2"}},
				{"--to 2.0.4 --twin=false", 0, []string{": GO"}},
				{"--to 9.0.0 --twin=false", 2, []string{": CANNOT TELL", "the list of changes ends at"}},
				{"--to example.invalid/openbao:2.5.0 --twin=false", 2, []string{"to OpenBao 2.5.0", "does not cover OpenBao"}},
			} {
				run := harness.Command(t, append([]string{
					"upgrade", "check", "--kubeconfig", user.Kubeconfig, "--namespace", vault.Namespace(), "--token-file", user.TokenFile,
				}, strings.Fields(c.flags)...)...).Run()
				out, code := run.Output(), run.ExitCode()
				if code != c.code || strings.Contains(out, "Copying stderr failed") {
					t.Errorf("%s: exit code %d, want %d and no client-go log lines:\n%s", c.flags, code, c.code, out)
				}
				for _, want := range c.want {
					if !strings.Contains(out, want) {
						t.Errorf("%s: %q is missing from:\n%s", c.flags, want, out)
					}
				}
			}
		})
	}
}
