//go:build e2e

package manual

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

func audit(t *testing.T, term *terminal, _ *reference.Vault) {
	output := term.run(auditPage.steps(t)...)
	NewWithT(t).Expect(term.report("latest").Verdict).To(Equal(report.Certified))
	// The reference Vault leaves its snapshots on a PVC.
	NewWithT(t).Expect(unwrap(output)).To(And(ContainSubstring("never leave the cluster"), ContainSubstring("Run `vaultproof drill`")))
	expectToFit(t, output, 26)
}

// TestAuditOfATypicalVault uses the chart's defaults, a transit seal and the initial root token. Its report is the source
// of pkg/report/testdata/audit-typical.json.
func TestAuditOfATypicalVault(t *testing.T) {
	if testing.Short() {
		t.Skip("the short form uses only the reference Vault")
	}
	vault, err := shape.New(harness.Config(t), shape.Shape{
		InNamespace: "secrets", Name: "typical", Image: kindenv.LoadVault(t, reference.Version),
		Replicas: 3, Storage: shape.Raft, Unsealer: shape.Transit,
	})
	harness.Must(t, err)
	harness.Cleanup(t, vault.Remove)
	harness.Must(t, vault.Deploy(t.Context()))
	token := testutil.WriteFile(t, filepath.Join(t.TempDir(), "token"), vault.Token)

	artifacts := harness.Reports(t, t.Name())
	run := harness.Certify(t, artifacts, "--profile", "audit", "-n", vault.Namespace(), "--token-file", token).Run()
	expectToFit(t, run.Output(), 54)
	for _, risk := range []string{"audit device", "backup", "root token"} {
		NewWithT(t).Expect(unwrap(run.Output())).To(ContainSubstring(risk))
	}
	g := NewWithT(t)
	r, err := report.Load(filepath.Join(artifacts, "latest"))
	harness.Must(t, err)
	g.Expect(r.FixValues).To(ContainSubstring("tlsDisable: false"))
	g.Expect(run.Output()).To(ContainSubstring(report.FixValuesFile))
	g.Expect(run.Output()).To(ContainSubstring(fmt.Sprint(len(r.Checks), " checks, about")))
}

// progressLines matches the status that a run prints only on a slow machine, with its continuations.
var progressLines = regexp.MustCompile(`(?m)^  ….*\n(?:  .*\n)*`)

// expectToFit limits a run's entire output to a number of lines of 100 columns.
func expectToFit(t *testing.T, output string, height int) {
	t.Helper()
	g, lines := NewWithT(t), 0
	for line := range strings.Lines(progressLines.ReplaceAllString(output, "")) {
		lines++
		if !strings.Contains(line, report.HTMLFile) && !strings.Contains(line, "/fix-") { // the test's directory has a long path
			g.Expect(utf8.RuneCountInString(strings.TrimSuffix(line, "\n"))).To(BeNumerically("<=", 100), line)
		}
	}
	g.Expect(lines).To(BeNumerically("<=", height), output)
}
