package suites

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// TestCompiledSuiteRunsOnlyTestVault starts the test binary as a release gate does: without a checkout or a shell.
func TestCompiledSuiteRunsOnlyTestVault(t *testing.T) {
	suites, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), suites, "-test.v", "-test.skip="+t.Name(), "-list") // it must not start itself
	run.Dir = t.TempDir()
	run.Env = []string{"HOME=" + run.Dir}
	out, err := run.CombinedOutput()
	if err != nil || strings.Count(string(out), "=== RUN ") != 1 || !strings.Contains(string(out), "=== RUN   TestVault") {
		t.Errorf("want only TestVault to run and to pass (%v):\n%s", err, out)
	}
}

func TestGinkgoDryRunPrintsTheCatalog(t *testing.T) {
	run := exec.CommandContext(t.Context(), os.Args[0], "-test.skip="+t.Name(), "-ginkgo.dry-run", "-ginkgo.v")
	run.Env = []string{"HOME=" + t.TempDir()}
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for _, c := range conformance.Checks() {
		if want := "vaultproof " + c.Area + " " + c.ID; strings.Count(string(out), want) != 1 {
			t.Errorf("the output does not contain %q exactly once", want)
		}
	}
}

func TestDeadlineWarning(t *testing.T) { synctest.Test(t, testDeadlineWarning) }

func testDeadlineWarning(t *testing.T) {
	if got := deadlineWarning(time.Time{}, false); got != "" {
		t.Errorf("with -timeout 0 got %q", got)
	}
	if got := deadlineWarning(time.Now().Add(10*time.Minute), true); !strings.Contains(got, "10m0s") || !strings.Contains(got, "-timeout 0") {
		t.Errorf("with the timeout of go test got %q", got)
	}
}
