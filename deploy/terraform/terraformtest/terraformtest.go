// Package terraformtest applies modules to a real Vault in tests, with a real Terraform.
// Not intended for use outside vaultproof.
package terraformtest

import (
	"context"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// Tool finds Terraform or OpenTofu. Without one the test is skipped, or fails in CI.
func Tool(t testing.TB) runner.Tool {
	t.Helper()
	tool := runner.Tool{Binary: testprogram.Terraform(t)}
	if os.Getenv(testprogram.MirrorEnv) != "" {
		tool.Mirror = testprogram.ProviderMirror(t)
	}
	return tool
}

// ToolWithProvider is like Tool, with a mirror that contains the Vault provider.
func ToolWithProvider(t testing.TB) runner.Tool {
	t.Helper()
	return runner.Tool{Binary: testprogram.Terraform(t), Mirror: testprogram.ProviderMirror(t)}
}

// Vault returns the settings that connect a workspace to a test Vault with the given token.
func Vault(t testing.TB, v *testvault.Vault, token string) runner.Vault {
	t.Helper()
	ca, err := os.ReadFile(v.CAFile)
	if err != nil {
		t.Fatal(err)
	}
	return runner.Vault{
		Address: v.Address, CA: ca,
		Token: func(context.Context) ([]byte, error) { return []byte(token), nil },
	}
}

// Open opens a workspace and closes it when the test ends.
func Open(t testing.TB, config runner.Config) *runner.Workspace {
	t.Helper()
	w, err := runner.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

// Module returns one of the project's Terraform modules.
func Module(t testing.TB, name string) fs.FS {
	t.Helper()
	module, err := terraform.Module(name)
	if err != nil {
		t.Fatal(err)
	}
	return module
}

// Tenant returns input variables for the tenant module, with a placeholder API server address.
func Tenant(t testing.TB, name string) map[string]any {
	t.Helper()
	ca, err := issuer.NewCA("the tenant's cluster", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]any{
		"name": name, "kubernetes_host": "https://192.0.2.10:6443", "kubernetes_ca": string(ca.PEM()),
		"audience": "https://kubernetes.default.svc.cluster.local",
	}
}
