//go:build e2e

package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

var (
	setups = flag.String("setups", "", "comma-separated names of the setups to try; default: all")
	more   = flag.String("more", "", "additional flags for vaultproof certify, separated by spaces")
)

// TestForeignVaults requires the findings of each setup and no other, and a passing verdict once they are accepted.
func TestForeignVaults(t *testing.T) {
	config := prepare(t)
	for _, r := range rows {
		if selection(*setups).includes(r.setup.Name) {
			t.Run(r.setup.Name, func(t *testing.T) { r.test(t, config) })
		}
	}
}

func (r row) test(t *testing.T, config *rest.Config) {
	if r.setup.Storage == shape.PostgreSQL {
		harness.Must(t, kindenv.Environment(t).LoadPostgreSQL(t.Context()))
	}
	_, targetFile := r.setup.ForTest(t, config)
	want := slices.Concat(r.findings, expect.Each(expect.Passes, r.passing), expect.Each(expect.Quiet, r.quiet),
		expect.Each(expect.NotApplicable, r.inapplicable))
	flags := []string{"--run-checks", strings.Join(expect.Checks(want), ",")}
	if r.entire {
		flags = nil
	}
	if r.setup.Replicas == 1 {
		flags = append(flags, "--restart-only-pod")
	}
	if len(r.findings) > 0 {
		flags = append(flags, "--accepted", writeAccepted(t, r.findings))
	}

	artifacts := harness.Reports(t, r.setup.Name)
	got := certify(t, artifacts, targetFile, flags...).Run().Report(artifacts)
	if err := expect.VerifyOnly(got, want...); err != nil {
		t.Error(err)
	}
	verdict := report.Certified
	if !r.entire {
		verdict = expect.VerdictOfSelection(got)
	}
	if got.Verdict != verdict {
		t.Errorf("the verdict is %s, want %s: %q", got.Verdict, verdict, got.Reasons)
	}
}

func writeAccepted(t *testing.T, findings []expect.Result) (path string) {
	t.Helper()
	var accepted []report.Acceptance
	until := time.Now().AddDate(0, 0, 7).Format(time.DateOnly)
	for _, id := range expect.Checks(findings) {
		accepted = append(accepted, report.Acceptance{Check: id, Reason: "a default of the chart", Owner: "its owner", Until: until})
	}
	text, err := yaml.Marshal(accepted)
	harness.Must(t, err)
	path = filepath.Join(t.TempDir(), "accepted.yaml")
	harness.Must(t, os.WriteFile(path, text, 0o600))
	return path
}

// certify prepares a run of the profile any, with one trial of each fault.
func certify(t *testing.T, artifacts, targetFile string, flags ...string) *harness.Process {
	t.Helper()
	args := []string{"--target", targetFile, "--profile", "any", "--trials", "1", "--cluster-name", harness.Cluster()}
	return harness.Certify(t, artifacts, slices.Concat(args, flags, strings.Fields(*more))...)
}

// prepare validates the flags and connects to the cluster. It also loads the version of Vault that the manifests
// name, because `make up` may have loaded another one.
func prepare(t *testing.T) *rest.Config {
	t.Helper()
	harness.Must(t, selection(*setups).validate())
	config := harness.Config(t)
	kindenv.LoadVault(t, images.PortableVault)
	return config
}
