//go:build e2e

package manual

import (
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

// TestVerifyOnTheReferenceVault takes the buggy and correct clients of the examples through vaulttest's Verify, on a
// Vault without the hardened stack's sidecar.
func TestVerifyOnTheReferenceVault(t *testing.T) {
	if testing.Short() {
		t.Skip("-test.short omits the faults")
	}
	run := func(dir, command string) {
		process := harness.Shell(t, command)
		process.Cmd.Dir = filepath.Join(images.Checkout(), "suites/examples", dir)
		process.MustSucceed()
	}
	for dir, image := range map[string]string{"checkout": "checkout:test", "bugs/testdata/client": "client:test"} {
		run(dir, "sh build.sh")
		harness.Must(t, kindenv.Nodes(t).LoadImage(t.Context(), image))
	}
	vault := reference.Start(t)
	run("bugs", "go test -count=1 -v -ldflags='-s -w' -timeout 20m -run TestBugsInProduction -args"+
		" -vault-kubeconfig "+shell.Quote(harness.Kubeconfig())+" -namespace "+reference.Namespace+
		" -token-file "+shell.Quote(vault.AdminTokenFile()))
}
