//go:build e2e

package e2e

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/plain"
	"github.com/vaultproof/vaultproof/fixtures/suite"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var suites = flag.String("suites", "", "path of the test binary that 'make suites' builds")

// kubeconfig is the value of -kubeconfig.
var kubeconfig = suite.KubeconfigFlag()

// runChecks runs the checks of the expectations and returns the report.
func runChecks(t *testing.T, expected []expectation, args ...string) *report.Report {
	t.Helper()
	if *suites == "" || kubeconfig() == "" {
		t.Fatal("--suites and --kubeconfig are required: run `make plain-test`")
	}
	binary := suite.Binary{Path: *suites, Kubeconfig: kubeconfig(), Artifacts: t.TempDir()}
	r, err := binary.Run(t.Context(), append(args, "-run-checks", ids(expected))...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestPlainVaultByItsLabels discovers the Vault like any third-party one.
func TestPlainVaultByItsLabels(t *testing.T) {
	if err := compare(runChecks(t, byLabels, "-namespace", plain.Namespace), byLabels); err != nil {
		t.Error(err)
	}
}

// TestPlainVaultWithItsKeys supplies the location of the keys.
func TestPlainVaultWithItsKeys(t *testing.T) {
	file, err := filepath.Abs("../../../../fixtures/plain/target.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := compare(runChecks(t, withKeys, "-target", file), withKeys); err != nil {
		t.Error(err)
	}
}
