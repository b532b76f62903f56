//go:build e2e

package recovery

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

const timeout = 3 * time.Minute

var pods = []string{"vault-0", "vault-1", "vault-2"}

var threeVoters = And(HaveLen(3), HaveEach(HaveField("Voter", true)))

// commands returns the lines of the shell blocks between a heading and the next one.
func commands(t *testing.T, page, heading string) (all []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../..", page))
	harness.Must(t, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, block := range strings.Split(section, "```sh\n")[1:] {
		code, _, _ := strings.Cut(block, "\n```")
		code = strings.ReplaceAll(code, " --context CONTEXT", "") // the site's kubeconfig has only one
		all = append(all, strings.Split(code, "\n")...)
	}
	NewWithT(t).Expect(all).NotTo(BeEmpty(), "%s has no commands below the heading %q", page, heading)
	return all
}

// site is the stack and an administrator's shell.
type site struct {
	*WithT
	t     *testing.T
	vault *measure.Vault
	env   []string
}

func newSite(t *testing.T) *site {
	bin := t.TempDir()
	s := &site{WithT: NewWithT(t), t: t}
	s.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "KUBECONFIG="+harness.Kubeconfig())
	// The nodes' kubectl matches the cluster's version.
	s.run("docker cp -L " + shell.Quote(harness.Cluster()+"-control-plane:/usr/bin/kubectl") + " " + shell.Quote(bin))
	s.find()
	s.requireThreeVoters()
	return s
}

// find reads the stack's current CA.
func (s *site) find() {
	var err error
	s.vault, err = measure.Find(s.t.Context(), harness.Config(s.t), measure.Options{
		Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(s.t, s.t.Name()),
	})
	harness.Must(s.t, err)
}

func (s *site) command(line string) *harness.Process {
	process := harness.Shell(s.t, line)
	process.Cmd.Env = s.env
	return process
}

// run requires each command to succeed, and returns the last one's output.
func (s *site) run(lines ...string) (output string) {
	s.t.Helper()
	for _, line := range lines {
		output = s.command(line).MustSucceed().Stdout()
	}
	return output
}

func (s *site) active() string {
	active, err := s.vault.Active(s.t.Context())
	harness.Must(s.t, err)
	return active.Pod.Name
}

// containers changes whenever a container of Vault's pods restarts.
func (s *site) containers() string {
	return s.run("kubectl get pod -n vault -l component=server -o 'jsonpath={.items[*].status.containerStatuses[*].containerID}'")
}

func (s *site) requireThreeVoters() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	_, err := s.vault.WaitHealthy(ctx)
	harness.Must(s.t, err)
	s.Eventually(ctx, s.vault.RaftServers).WithPolling(time.Second).Should(threeVoters)
}
