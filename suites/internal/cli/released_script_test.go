package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"sigs.k8s.io/yaml"
)

// reportingProgram prints its arguments. As the gate, it writes the files of a report with one finding in each step.
const reportingProgram = `#!/bin/sh
echo "$*"
[ "$1" = upgrade ] || exit 0
for argument; do
  case $argument in --junit=*) echo "${NO_REPORT:-check rehearse}" >"${argument#*=}" ;; esac
done
[ -z "$NO_REPORT" ] || exit 0
mkdir "$VP_ARTIFACTS/run" && ln -s run "$VP_ARTIFACTS/latest-upgrade" && cd "$VP_ARTIFACTS/run" || exit
echo check rehearse | tee junit.xml >report.md
echo check >upgrade-check.xml
echo rehearse >upgrade-rehearse.xml
`

func runPullRequestScript(t *testing.T, step, artifacts string, settings ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "../../../deploy/pull-request/run.sh", step)
	cmd.Env = append(settings, "PATH="+os.Getenv("PATH"), "VP_MANIFESTS=.", "VP_BASE=old.yaml", "VP_TO=2.0.4",
		"VP_ARTIFACTS="+artifacts, "VP_PROGRAM="+writeFile(t, t.TempDir(), "vaultproof", reportingProgram))
	out, err := cmd.CombinedOutput()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), "%s", out)
}

func TestScriptWritesTheFilesOfEveryRelease(t *testing.T) {
	g, artifacts := NewWithT(t), t.TempDir()
	runPullRequestScript(t, "gate", artifacts) // it includes the step lint
	runPullRequestScript(t, "certify", artifacts)
	var released []string
	for line := range strings.Lines(string(readFile(t, "../../../fixtures/internal/names/testdata", "released.txt"))) {
		if file, found := strings.CutPrefix(line, "run.sh writes "); found {
			released = append(released, strings.TrimSpace(file))
		}
	}
	g.Expect(released).To(ContainElement("upgrade-rehearse.xml"))
	for _, file := range released {
		g.Expect(filepath.Join(artifacts, file)).To(BeAnExistingFile())
	}
	g.Expect(readFile(t, artifacts, "lint.json")).To(BeEquivalentTo("lint -o json --base=old.yaml -- .\n"))
	g.Expect(readFile(t, artifacts, "upgrade-check.xml")).To(BeEquivalentTo("check\n"))
}

func TestGateScriptKeepsNoEarlierResult(t *testing.T) {
	g, artifacts := NewWithT(t), t.TempDir()
	runPullRequestScript(t, "gate", artifacts)
	runPullRequestScript(t, "gate", artifacts, "NO_REPORT=invalid flag")
	g.Expect(readFile(t, artifacts, "upgrade-check.xml")).To(BeEquivalentTo("invalid flag\n"))
	g.Expect(filepath.Join(artifacts, "upgrade-rehearse.xml")).NotTo(BeAnExistingFile())
}

func TestGitLabGateCollectsEachFindingOnce(t *testing.T) {
	g, workspace := NewWithT(t), t.TempDir()
	runPullRequestScript(t, "gate", filepath.Join(workspace, "artifacts"))
	var pipeline struct {
		Gate struct {
			Artifacts struct{ Reports struct{ JUnit []string } }
		}
	}
	g.Expect(yaml.Unmarshal(readFile(t, "../../../deploy/nightly/pipelines", "gitlab-ci.yaml"), &pipeline)).To(Succeed())
	var findings []string
	for _, pattern := range pipeline.Gate.Artifacts.Reports.JUnit {
		files, err := filepath.Glob(filepath.Join(workspace, pattern))
		g.Expect(err).NotTo(HaveOccurred())
		for _, file := range files {
			findings = append(findings, strings.Fields(string(readFile(t, "", file)))...)
		}
	}
	g.Expect(findings).To(ConsistOf("check", "rehearse"))
}
