package nightly

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// readAll returns the text of each file that matches a pattern.
func readAll(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		testutil.Must(t, err)
		NewWithT(t).Expect(files).NotTo(BeEmpty(), pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			testutil.Must(t, err)
			texts[file] = string(text)
		}
	}
	return texts
}

func TestActionlintAcceptsTheWorkflows(t *testing.T) {
	program := testprogram.Actionlint(t)
	for file := range readAll(t, "pipelines/github-*.yaml", root+"/.github/workflows/*.yml") {
		// The result must not depend on which other linters are installed.
		out, err := exec.CommandContext(t.Context(), program, "-shellcheck=", "-pyflakes=", file).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", file, err, out)
		}
	}
}

// go.mod names the oldest release of Go that works, which lacks the later security fixes.
func TestWorkflowsUseTheLatestPatchOfGo(t *testing.T) {
	for file, text := range readAll(t, "pipelines/github-*.yaml") {
		NewWithT(t).Expect(text).To(MatchRegexp(`go-version: "1\.\d+\.x"`), file)
	}
}

// GKE limits a service account's token to 48 hours, so a stored kubeconfig stops working.
func TestPipelinesCanLogInToGKE(t *testing.T) {
	for file, text := range readAll(t, "pipelines/*.yaml") {
		if strings.Contains(text, "--kubeconfig") {
			NewWithT(t).Expect(text).To(ContainSubstring("gcloud container clusters get-credentials"), file)
		}
	}
}
