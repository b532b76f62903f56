//go:build e2e

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/plain"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// runChecks runs the checks of the expectations and returns the report.
func runChecks(t *testing.T, expected []expectation, args ...string) *report.Report {
	t.Helper()
	artifacts := harness.Reports(t, t.Name())
	return harness.Certify(t, artifacts, append(args, "--run-checks", ids(expected))...).Run().Report(artifacts)
}

// TestPlainVaultByItsLabels discovers the Vault like any third-party one.
func TestPlainVaultByItsLabels(t *testing.T) {
	if err := compare(runChecks(t, byLabels, "--namespace", plain.Namespace), byLabels); err != nil {
		t.Error(err)
	}
}

// TestPlainVaultWithItsKeys supplies the location of the keys.
func TestPlainVaultWithItsKeys(t *testing.T) {
	file, err := filepath.Abs("../../../../fixtures/plain/target.yaml")
	harness.Must(t, err)
	if err := compare(runChecks(t, withKeys, "--target", file), withKeys); err != nil {
		t.Error(err)
	}
}
