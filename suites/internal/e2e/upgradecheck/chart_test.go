//go:build e2e

package check

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// TestChartDefaults runs the command on the defaults of HashiCorp's chart: one pod, no TLS and no audit device, here as
// a Deployment with auto-unseal. The command has only the permissions in deploy/access.
func TestChartDefaults(t *testing.T) {
	g, next := NewWithT(t), kindenv.LoadVault(t, "2.0.1")
	supplied, err := kindenv.Environment(t).Builder().Vault(t.Context(), kindenv.Mode(t), "2.0.1")
	harness.Must(t, err)
	admin := deployOnePod(t, shape.Shape{Name: "check-deployment", Storage: shape.File, Deployment: true})
	user := granted.For(t, admin, access.UpgradeCheck)
	check := func(code int, flags ...string) []report.Check {
		t.Helper()
		run := checkOnly(t, append([]string{
			"--namespace", admin.Namespace, "--kubeconfig", user.Kubeconfig, "--token-file", user.TokenFile,
		}, flags...)...).Run()
		g.Expect(run.ExitCode()).To(Equal(code))
		g.Expect(run.Output()).NotTo(ContainSubstring("Copying stderr failed"), "client-go must not log")
		return checked(t, run).Checks
	}

	const ipcLock = "image-ipc-lock"
	has := func(id string, status report.Status, reason string) OmegaMatcher {
		return ContainElement(And(HaveField("ID", id), HaveField("Status", status), HaveField("Reason", ContainSubstring(reason))))
	}
	g.Expect(check(1, "--to", "2.0.1", "--test-pod=false")).To(has(ipcLock, report.Failed, ""))
	g.Expect(check(0, "--to", "2.0.4", "--test-pod=false")).NotTo(has(ipcLock, report.Failed, ""))
	g.Expect(check(2, "--to", "9.0.0", "--test-pod=false")).To(has("unlisted-changes", report.Inconclusive, ""))
	// Only the official image has the file capability that makes it require IPC_LOCK.
	if supplied.Vault.Source == images.OfficialImage {
		g.Expect(check(1, "--to", next)).To(has("new-version", report.Failed, "the new version rejected"))
	} else {
		g.Expect(check(0, "--to", next)).To(has(ipcLock, report.Passed, "the test pod worked despite this"))
	}
}

// deployOnePod runs a shape with a transit seal until the test ends, and discovers it with its root token.
func deployOnePod(t *testing.T, s shape.Shape) *target.Target {
	t.Helper()
	config := harness.Config(t)
	s.Image, s.Replicas, s.Unsealer = kindenv.LoadVault(t, images.PortableVault), 1, shape.Transit
	deployed, err := shape.New(config, s)
	harness.Must(t, err)
	harness.Cleanup(t, deployed.Remove)
	harness.Must(t, deployed.Deploy(t.Context()))
	token := filepath.Join(t.TempDir(), "token")
	harness.Must(t, os.WriteFile(token, []byte(deployed.Token), 0o600))
	vault, err := target.Find(t.Context(), config, target.Options{Namespace: deployed.Namespace(), TokenFile: token})
	harness.Must(t, err)
	return vault
}
