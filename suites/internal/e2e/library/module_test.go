//go:build e2e

package library

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"golang.org/x/mod/modfile"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/e2e/install"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

const checkout = "../../../.."

// scenarios selects the two tests of testdata/scenarios that also run on the reference Vault.
const scenarios = "TestKillWhileAZoneIsLost|TestNetworkChaosFromAFile"

func TestCompiledTestsRunOutsideTheirModuleOnTheStack(t *testing.T) {
	command, artifacts := compileScenarios(t, scenarios+"|TestTenant")
	harness.Must(t, command.Run())
	requireEvidence(t, artifacts, 2)
}

// compileScenarios returns the command that runs some tests of testdata/scenarios on the stack, without their module.
func compileScenarios(t *testing.T, tests string) (command *exec.Cmd, artifacts string) {
	module, _ := newModule(t)
	dir, artifacts := t.TempDir(), harness.Reports(t, t.Name())
	binary := filepath.Join(dir, "scenarios.test")
	run(t, module, "go", "test", "-c", "-ldflags=-s -w", "-o", binary)
	harness.Must(t, os.Rename(filepath.Join(module, "testdata"), filepath.Join(dir, "testdata")))
	harness.Must(t, os.RemoveAll(module))
	harness.Must(t, os.RemoveAll(artifacts))
	return commandIn(t, dir, binary, "-test.v", "-test.run", tests, "--kubeconfig", harness.Kubeconfig(),
		"--namespace", stack.DefaultNamespace, "--artifacts", artifacts, "--yes"), artifacts
}

func TestVendoredTestsRunOnTheReferenceVault(t *testing.T) {
	module, link := newModule(t)
	artifacts := harness.Reports(t, t.Name())
	run(t, module, "go", "mod", "vendor")
	harness.Must(t, os.Remove(link))
	harness.Must(t, os.RemoveAll(artifacts))
	vault := reference.Start(t)
	harness.Must(t, vault.WaitHealthy(t.Context()))

	run(t, module, "go", "test", "-mod=vendor", "-v", "-timeout=0", "-run", scenarios, "-args",
		"--kubeconfig", harness.Kubeconfig(), "--namespace", reference.Namespace, "--token-file", vault.AdminTokenFile(),
		"--artifacts", artifacts, "--yes")
	requireEvidence(t, artifacts, 2)
	harness.Must(t, vault.WaitHealthy(t.Context()))
}

// newModule copies testdata/scenarios to a module outside the checkout. Its replace directive names link, a symbolic
// link to the checkout. It has the checkout's requirements, so that no version has to be looked up.
func newModule(t *testing.T) (dir, link string) {
	root, err := filepath.Abs(checkout)
	harness.Must(t, err)
	dir, link = t.TempDir(), filepath.Join(t.TempDir(), "vaultproof")
	harness.Must(t, os.Symlink(root, link))
	harness.Must(t, os.CopyFS(dir, os.DirFS("testdata/scenarios")))

	own, err := os.ReadFile(filepath.Join(root, "go.mod"))
	harness.Must(t, err)
	file, err := modfile.Parse("go.mod", own, nil)
	harness.Must(t, err)
	harness.Must(t, file.AddModuleStmt("example.org/scenarios"))
	harness.Must(t, file.AddRequire(install.Module, "v0.0.0"))
	harness.Must(t, file.AddReplace(install.Module, "", link, ""))
	for _, tool := range file.Tool {
		harness.Must(t, file.DropTool(tool.Path))
	}
	file.Cleanup()
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(filepath.Join(dir, "go.mod"), modfile.Format(file.Syntax), 0o644))
	harness.Must(t, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o644))
	return dir, link
}

func run(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	harness.Must(t, commandIn(t, dir, program, args...).Run())
}

func commandIn(t *testing.T, dir, program string, args ...string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), program, args...)
	command.Dir, command.Stdout, command.Stderr = dir, t.Output(), t.Output()
	command.Env = append(command.Environ(), "GOWORK=off")
	return command
}

// requireEvidence requires a passing page with its files for each scenario, and returns the witnesses of their faults.
func requireEvidence(t *testing.T, artifacts string, count int) (witnesses string) {
	g := NewWithT(t)
	dirs, err := filepath.Glob(filepath.Join(artifacts, "tests", "*"))
	harness.Must(t, err)
	g.Expect(dirs).To(HaveLen(count))
	for _, dir := range dirs {
		r, err := report.Load(dir)
		harness.Must(t, err)
		g.Expect(r.Verdict).To(Equal(report.VerdictPassed), "%v", r.Reasons)
		for _, pattern := range []string{report.HTMLFile, timeline.File, history.File, "bundle/*vault-0.vault.log"} {
			g.Expect(filepath.Glob(filepath.Join(dir, pattern))).NotTo(BeEmpty(), pattern)
		}
		witnesses += r.Faults[0].Witness
	}
	t.Log(witnesses)
	return witnesses
}
