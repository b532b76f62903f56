//go:build e2e

package manifests

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/imitation"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var gateShape = imitation.Shape{
	Name: "gate", Image: images.PortableVaultRef, Replicas: 3, Storage: imitation.Raft, Unsealer: imitation.Transit, ReadyOnly: true,
}

// chartWith returns the path of manifests like those of HashiCorp's chart, in which a pattern is replaced.
func chartWith(t *testing.T, pattern, replacement string) string {
	t.Helper()
	text, err := gateShape.Manifests()
	harness.Must(t, err)
	NewWithT(t).Expect(string(text)).To(MatchRegexp(pattern))
	path := filepath.Join(t.TempDir(), "vault.yaml")
	harness.Must(t, os.WriteFile(path, regexp.MustCompile(pattern).ReplaceAll(text, []byte(replacement)), 0o600))
	return path
}

// healthyChart has fast elections, because the chart's default timers exceed the budgets.
func healthyChart(t *testing.T) string {
	t.Helper()
	return chartWith(t, `( *)storage "raft" \{`, "$0\n$1  performance_multiplier = 1")
}

// gate runs the gate on manifests that are their own base, so that their comparison cannot decide the answer.
func gate(t *testing.T, path string, args ...string) *report.Report {
	t.Helper()
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	command := run(t, append([]string{"upgrade", "gate", "--manifests", path, "--base", path, "--artifacts", artifacts}, args...)...)
	written, err := report.Load(filepath.Join(artifacts, report.LatestUpgrade))
	harness.Must(t, err)
	g.Expect(command.ExitCode()).To(Equal(report.ExitCode(written.Verdict)))
	g.Expect(command.Output()).NotTo(ContainSubstring("CERTIFIED"), "the gate gives one verdict")
	requireRemoved(t, gateShape.Namespace())
	return written
}

func failed(id string) OmegaMatcher {
	return ContainElement(And(HaveField("ID", id), HaveField("Status", report.Failed)))
}

func TestGateCertifies(t *testing.T) {
	g, r := NewWithT(t), gate(t, healthyChart(t), "--certify", "--trials", "1")
	g.Expect(r.Upgrade.Answer).To(Equal("go"))
	for _, name := range []report.PromiseName{report.Routing, report.Reunseal} {
		g.Expect(r.Promises).To(ContainElement(And(HaveField("Name", name), HaveField("Status", report.Held))))
	}
}

func TestGateRefusesBrokenRouting(t *testing.T) {
	pinned := chartWith(t, `(  selector:\n(?: {4}.*\n)*? {4})vault-active: "true"`, `${1}statefulset.kubernetes.io/pod-name: vault-0`)
	g, r := NewWithT(t), gate(t, pinned, "--certify", "--trials", "1")
	g.Expect(r.Upgrade.Answer).To(Equal("no"))
	g.Expect(r.Upgrade.Failover).NotTo(BeNil())
	g.Expect(r.Checks).To(failed("ACT-04"))
}

func TestGateDrainsOnAnotherKubernetes(t *testing.T) {
	uid := func() string {
		namespace, err := harness.Client(t).CoreV1().Namespaces().Get(t.Context(), metav1.NamespaceSystem, metav1.GetOptions{})
		harness.Must(t, err)
		return string(namespace.UID)
	}
	before := uid()
	g, r := NewWithT(t), gate(t, healthyChart(t), "--kubernetes-version", "1.33")
	g.Expect(r.Upgrade.Answer).To(Equal("go"))
	g.Expect(r.Upgrade.Failover.Kubernetes).To(HavePrefix("v1.33."))
	nodes := map[string]bool{}
	for _, f := range r.Faults {
		nodes[f.Target] = true
	}
	g.Expect(nodes).To(HaveLen(3))
	harness.Command(t, "cluster", "--cluster", harness.Cluster()).MustSucceed()
	g.Expect(uid()).To(Equal(before), "the existing cluster was recreated")
}

func TestADrainThatABudgetBlocksFails(t *testing.T) {
	path, artifacts := chartWith(t, "maxUnavailable: 1", "maxUnavailable: 0"), harness.Reports(t, t.Name())
	certify := run(t, "certify", "--manifests", path, "--profile", "failover", "--run-checks", "RES-03", "--artifacts", artifacts)
	NewWithT(t).Expect(certify.Report(artifacts).Checks).To(failed("RES-03"))
}
