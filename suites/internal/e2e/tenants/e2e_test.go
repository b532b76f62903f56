//go:build e2e

package tenants

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestTenantsDuringFaults(t *testing.T) { requirePassed(t, "terraform", "TEN-11") }

// TestOpenTofu runs the checks that depend on the engine's files, plans and locks.
func TestOpenTofu(t *testing.T) { requirePassed(t, "tofu", "TEN-05", "TEN-06", "TEN-12") }

func requirePassed(t *testing.T, engine string, ids ...string) {
	artifacts := harness.Reports(t)
	r := harness.Command(t, "certify", "--cluster", harness.Cluster(), "--images", harness.Images(), "--artifacts", artifacts,
		"--profile", "tenancy", "--engine", engine, "--trials", "1", "--run-checks", strings.Join(ids, ","),
	).Run().Report(artifacts)
	for _, id := range ids {
		if !slices.ContainsFunc(r.Checks, func(c report.Check) bool { return c.ID == id && c.Status == report.Passed }) {
			t.Errorf("%s did not pass, and the verdict is %s: %q", id, r.Verdict, r.Reasons)
		}
	}
}
