//go:build e2e

package bystander

import (
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/testkit/testterminal"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// suitesCall is the value of --library-call that runs the suites, as `go test ./suites` does.
const suitesCall = "suites"

// declinedPrompt runs Go tests in a terminal whose user answers no. Only $KUBECONFIG selects the cluster of the suites.
func (s *site) declinedPrompt(t *testing.T) {
	run := harness.Command(t, "-test.run=^TestBystander$", "-test.v", "--library-call", suitesCall,
		"--target", s.targetFile, "--artifacts", s.artifacts, "--profile", "failover", "--ginkgo.label-filter=RES-01")
	self, err := os.Executable()
	harness.Must(t, err)
	run.Cmd.Path, run.Cmd.Args[0] = self, self
	run.Cmd.Env = append(os.Environ(), "KUBECONFIG="+harness.Kubeconfig())
	plan := s.decline(t, run, runner.ErrDeclined)
	if !strings.Contains(plan, "deletes the active pod") {
		t.Error("the prompt does not name the fault")
	}
	if strings.Contains(plan, "sends SIGKILL") {
		t.Error("the prompt names a fault that the filter excludes")
	}

	s.decline(t, s.library(t, "delete-active"), measure.ErrDeclined)
}

// decline runs a test, requires that it names the cluster and fails, and returns the text on its terminal.
func (s *site) decline(t *testing.T, test *harness.Process, want error) string {
	t.Helper()
	kubeconfig, err := clientcmd.LoadFromFile(harness.Kubeconfig())
	harness.Must(t, err)
	screen := testterminal.Attach(t, test.Cmd, "n\n")
	requireRefusal(t, test.Run(), want.Error())
	shown := screen()
	t.Logf("the terminal shows:\n%s", shown)
	for _, part := range []string{kubeconfig.CurrentContext, s.config.Host, "namespace " + vaultNamespace, testterminal.Question} {
		if !strings.Contains(shown, part) {
			t.Errorf("the prompt does not contain %q", part)
		}
	}
	return shown
}
