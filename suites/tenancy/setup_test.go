package tenancy

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The skip message names the missing prerequisite and how to provide it. Nothing is modified.
func TestWithoutATenantClusterChecksAreSkipped(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for want, r := range map[string]*conformance.Case{
		"-tenant-kubeconfig":                    {Target: &target.Target{}},
		"TLS is disabled":                       {Target: &target.Target{Plaintext: true}, Tenants: conformance.Tenants{Kubeconfig: "k"}},
		"neither terraform nor tofu is in PATH": {Target: &target.Target{}, Tenants: conformance.Tenants{Kubeconfig: "k"}},
	} {
		if env, err := tenants(t.Context(), r); env != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v (%v), want %q", r.Tenants, env, err, want)
		}
	}
}
