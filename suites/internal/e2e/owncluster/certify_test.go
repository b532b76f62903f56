//go:build e2e

package e2e

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/e2e/install"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// smoke is the command that `make gke` prints.
const smoke = "vaultproof certify --kubeconfig ~/.kube/config --registry REGISTRY --profile smoke"

// libraryTest runs the suites against an existing Vault.
const libraryTest = `package vault_test

import (
	"os"
	"testing"

	"` + install.Module + `/suites"
)

func TestMain(m *testing.M) { os.Exit(suites.Main(m)) }

func TestVault(t *testing.T) { suites.Run(t) }
`

// twoFaults shortens the standard flavor's run, because its nightly step runs the entire profile.
const twoFaults = "--trials 1 --run-checks RES-01,RES-05"

// certify uses the program on the standard flavor. On the others, it uses `go test` in another module and no registry,
// so the prober is streamed into Vault's image.
func (p *place) certify(t *testing.T) {
	p.actAsOwner(t)
	if p.flavor == standard {
		p.certifies(t, "cluster", certify+" "+cmp.Or(*more, twoFaults))
		return
	}
	// The stack has `snapshots: none`, because the test has no bucket.
	declared := testutil.WriteFile(t, filepath.Join(p.dir, "target.yaml"), "backup: {external: disk snapshots}\n")
	p.certifies(t, "smoke", smoke+" --target "+declared)
	t.Run("interrupt", p.interrupt)
	t.Run("profile", func(t *testing.T) {
		p.certifies(t, p.flavor.profile(), "go test -C "+p.externalModule(t, libraryTest)+" . -v -timeout 0 -ldflags=-s "+
			"-args --kubeconfig ~/.kube/config --artifacts ~/artifacts --profile "+p.flavor.profile()+" "+*more)
	})
}

// certifies runs a command, which must pass and leave nothing behind.
func (p *place) certifies(t *testing.T, profile, command string) {
	t.Helper()
	_, code := p.runCommand(t, strings.TrimSpace(command))
	p.expectNoLeftovers(t)
	r, err := report.Load(filepath.Join(p.dir, "artifacts", "latest"))
	if err != nil {
		t.Fatalf("the command exited with code %d and wrote no report: %v", code, err)
	}
	if code == 0 && r.Profile == profile {
		return
	}
	t.Errorf("the command exited with code %d, and the verdict of profile %s is %s:\n%s", code, r.Profile, r.Verdict, strings.Join(r.Reasons, "\n"))
	for _, check := range r.Checks {
		if check.Status != report.Passed && !check.Inapplicable {
			t.Errorf("%s %s: %s", check.ID, check.Status, check.Reason)
		}
	}
}

// externalModule creates a module outside the checkout. It has the checkout's dependencies, so nothing is downloaded.
func (p *place) externalModule(t *testing.T, test string) string {
	t.Helper()
	root, err := filepath.Abs("../../../..")
	harness.Must(t, err)
	module := t.TempDir()
	harness.Must(t, os.WriteFile(filepath.Join(module, "vault_test.go"), []byte(test), 0o644))
	create := exec.CommandContext(p.ctx, "sh", "-ec", `cp "$0/go.mod" "$0/go.sum" .; go mod edit -module=example.org/vault-tests -require="$1@v0.0.0" -replace="$1=$0"`, root, install.Module)
	create.Dir = module
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("creating a module: %v: %s", err, out)
	}
	return module
}

// interrupt sends Ctrl-C to a run once it has a helper pod and a Service.
func (p *place) interrupt(t *testing.T) {
	t.Helper()
	run := harness.Command(t, "certify", "--kubeconfig", p.kubeconfig(), "--run-checks", "RES-01", "--yes")
	run.Cmd.Dir, run.Cmd.Env = p.dir, p.environment(t)
	run.Start()
	NewWithT(t).Eventually(p.ctx, func() string { return p.runObjects(t) }, "5m", "2s").Should(ContainSubstring("service/"))
	harness.Must(t, run.Cmd.Process.Signal(syscall.SIGINT))
	run.Wait()
	if run.ExitCode() == 0 {
		t.Error("an interrupted run exited with code 0")
	}
	p.expectNoLeftovers(t)
}

// runObjects lists the objects that runs have created.
func (p *place) runObjects(t *testing.T) string {
	t.Helper()
	return p.kubectl(t, "get", "-A", "-o", "name", "-l", target.RunLabel, "namespaces,pods,jobs,services,secrets,configmaps,networkpolicies,roles,rolebindings")
}

func (p *place) expectNoLeftovers(t *testing.T) {
	t.Helper()
	NewWithT(t).Eventually(p.ctx, func() string { return p.runObjects(t) }, "1m", "2s").Should(BeEmpty(), "the run left objects")
}
