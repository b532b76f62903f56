package cli

import (
	"os"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// An unset variable in a pipeline must not select the kind cluster.
func TestEveryCommandRefusesAnEmptyCluster(t *testing.T) {
	requests, dockerCalls := mockContext(t)
	g := NewWithT(t)
	for _, line := range append([]string{"failover"}, contextCommands...) {
		for _, empty := range [][]string{{"--context", ""}, {"--context", " "}, {"--kubeconfig", ""}} {
			_, _, err := execute(t, append(strings.Fields(line), empty...)...)
			g.Expect(err).To(MatchError(ContainSubstring(empty[0]+" is empty")), line)
			g.Expect(ExitCode(err)).To(Equal(exitUsage), line)
		}
	}
	g.Expect(requests.Load()).To(BeZero())
	g.Expect(dockerCalls).NotTo(BeAnExistingFile())
}

func TestAnEmptyValueDoesNotChangeWhatIsTested(t *testing.T) {
	isolate(t)
	for name := range strings.FieldsSeq("namespace target profile profiles run-checks baseline budgets evidence key") {
		_, _, err := execute(t, "certify", "--context", "staging", "--"+name+"=")
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("--" + name + " is empty")))
	}
	_, _, err := execute(t, "remove", "--context", "staging", "--namespace=")
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("--namespace is empty")))
}

func TestAuditDeploysNothing(t *testing.T) {
	_, dockerCalls := mockContext(t)
	g, artifacts := NewWithT(t), t.TempDir()
	for flags, want := range map[string]string{
		"":                       "audit requires --context NAME or --kubeconfig FILE",
		"--manifests a.yaml":     "audit deploys nothing",
		"--fill mounts=1":        "audit deploys nothing",
		"--vault-version 1.21.4": "audit deploys nothing",
	} {
		_, _, err := execute(t, strings.Fields("audit --artifacts "+artifacts+" "+flags)...)
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(ExitCode(err)).To(Equal(exitUsage))
	}
	g.Expect(dockerCalls).NotTo(BeAnExistingFile())
	g.Expect(os.ReadDir(artifacts)).To(BeEmpty())
}

func TestAnEmptyFlagDoesNotDiscardASetting(t *testing.T) {
	isolate(t)
	for name := range strings.FieldsSeq("custody-prefix digests snapshots") {
		_, _, err := execute(t, "deploy", "--print-objects", "--"+name+"=")
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("--" + name + " is empty")))
	}
}
