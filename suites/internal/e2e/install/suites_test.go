//go:build e2e

package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

const ginkgoCommand = "github.com/onsi/ginkgo/v2/ginkgo"

// runFromREADME runs the README's command that contains text, with more arguments, and returns its output.
func runFromREADME(t *testing.T, text, more string) string {
	t.Helper()
	command := regexp.MustCompile(`(?m)^.*` + regexp.QuoteMeta(text) + `[^#\n]*`).FindString(readmeBlock(t, "sh", text))
	return run(t, root, nil, "bash", "-euxc", command+" "+more)
}

// runChecks runs a command of the README that runs checks, and returns its report.
func runChecks(t *testing.T, text, more string) *report.Report {
	t.Helper()
	artifacts := t.TempDir()
	runFromREADME(t, text, more+" --artifacts "+artifacts)
	r, err := report.Load(filepath.Join(artifacts, "latest"))
	harness.Must(t, err)
	return r
}

func TestSuitesWithGoTest(t *testing.T) {
	NewWithT(t).Expect(runChecks(t, "go test ./suites -v", "").Verdict).To(Equal(report.Certified))
}

func TestSuitesWithGinkgo(t *testing.T) {
	g := NewWithT(t)
	for _, dir := range []string{"./suites", "./suites/resilience"} {
		withoutCluster := exec.CommandContext(t.Context(), "go", "run", ginkgoCommand, "--label-filter=RES-05", dir)
		withoutCluster.Dir = root
		output, err := withoutCluster.CombinedOutput()
		g.Expect(err).To(HaveOccurred(), "%s", output)
		g.Expect(string(output)).To(ContainSubstring(ginkgoCommand + " --label-filter=RES-05 ./suites -- --kind"))
	}
	r := runChecks(t, "--label-filter=RES-05", "--trials 1")
	g.Expect(expect.Verify(r, expect.Passes("RES-05"))).To(Succeed())
}

func TestStoryOnKind(t *testing.T) {
	output := runFromREADME(t, "./suites/story", "--ginkgo.no-color")
	NewWithT(t).Expect(output).To(ContainSubstring("26 Passed | 0 Failed | 0 Pending | 0 Skipped"))
}

func TestStoryOnANamedCluster(t *testing.T) {
	run(t, root, nil, "make", "up", "CLUSTER="+harness.Cluster())
	kind, err := environment.New(environment.Options{Cluster: harness.Cluster()})
	harness.Must(t, err)
	kubeconfig, err := kind.Kubeconfig()
	harness.Must(t, err)
	output := run(t, root, nil, "go", "run", ginkgoCommand, "--no-color", "--focus=drained", "./suites/story",
		"--", "--kubeconfig", kubeconfig, "--namespace", "vault")
	NewWithT(t).Expect(output).To(ContainSubstring("5 Passed | 0 Failed | 0 Pending | 21 Skipped"))
}
