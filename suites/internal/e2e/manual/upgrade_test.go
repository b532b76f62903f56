//go:build e2e

package manual

import (
	"io"
	"regexp"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

// newVersion returns the hardened stack's version of Vault, whose image every node has.
func newVersion(term *terminal) string {
	image := term.run(`kubectl get statefulset vault -n vault -o 'jsonpath={..containers[?(@.name=="vault")].image}'`)
	version := find(term.t, image, `:(\d+\.\d+\.\d+)`)
	NewWithT(term.t).Expect(version).NotTo(Equal(reference.Version), "the stack must run a newer version")
	return version
}

// find returns the first group of an expression that must match.
func find(t *testing.T, text, expression string) string {
	t.Helper()
	NewWithT(t).Expect(text).To(MatchRegexp(expression))
	return regexp.MustCompile(expression).FindStringSubmatch(text)[1]
}

func gate(t *testing.T, term *terminal, vault *reference.Vault) {
	g := NewWithT(t)
	term.values["VERSION"], term.values["KEYS_FILE"] = newVersion(term), vault.RecoveryKeysFile()
	term.run(gatePage.steps(t)...)
	r := term.report(report.LatestUpgrade)
	g.Expect(r.Upgrade.To).To(Equal(term.values["VERSION"]))
	g.Expect(r.Upgrade.NotChecked).NotTo(ContainElement(MatchRegexp("lacks permission|forbidden")))
	g.Expect(r.Checks).To(ContainElement(And(HaveField("ID", "rehearse-new"), HaveField("Status", report.Passed))))
	// A stand-in that does not start leaves the answer unchanged.
	g.Expect(r.Upgrade.Coverage.Mounts.NotCompared).NotTo(ContainElement(BeElementOf("database/", "auth/kubernetes/")))
}

func upgradeAndRollBack(t *testing.T, term *terminal, vault *reference.Vault) {
	const secret, old = "legacy/rollback", reference.Version
	g, next := NewWithT(t), newVersion(term)
	term.values["VERSION"] = next
	upgrade := term.prepare(upgradePage.steps(t), 1)[0]
	term.run("vault write " + secret + " written=before")

	halted := haltAtFirstPod(term, upgrade)
	g.Expect(halted.ExitCode()).To(Equal(2))
	g.Expect(podVersions(t, vault)).To(ConsistOf(old, old, next))
	term.run(find(t, unwrap(halted.Output()), `to permit runs again: (kubectl .*? vaultproof-halt)`))

	term.run(upgrade)
	g.Expect(podVersions(t, vault)).To(ConsistOf(next, next, next))
	g.Expect(vault.CheckClients(t.Context())).To(Succeed())
	term.run("vault write " + secret + " written=after")

	restoreAndRevoke := term.prepare(rollbackPage.steps(t), 2)
	rollback := term.command(restoreAndRevoke[0])
	rollback.Cmd.Stdin = strings.NewReader("y\n" + term.read("upgrade.token") + "\n" + strings.Repeat("y\n", 10))
	rollback.MustSucceed()
	term.run(restoreAndRevoke[1])
	g.Expect(term.command("kubectl --context CONTEXT -n NAMESPACE auth can-i delete pvc").Run().Stdout()).To(HavePrefix("no"))
	g.Expect(podVersions(t, vault)).To(ConsistOf(old, old, old))
	g.Expect(term.run("vault read -field written " + secret)).To(Equal("before"))
}

// haltAtFirstPod starts an upgrade, and runs the halt command that it prints while its first pod is being replaced.
func haltAtFirstPod(term *terminal, upgrade string) *harness.Process {
	t, progress := term.t, gbytes.NewBuffer()
	t.Cleanup(func() { term.run("kubectl delete configmap vaultproof-halt -n NAMESPACE --ignore-not-found") })
	process := term.command(upgrade)
	process.Cmd.Stdout = io.MultiWriter(process.Cmd.Stdout, progress)
	process.Cmd.Stderr = io.MultiWriter(process.Cmd.Stderr, progress)
	process.Start()
	upgraded := HaveField("Spec.Containers", ContainElement(HaveField("Image", ContainSubstring(term.values["VERSION"]))))
	NewWithT(t).Eventually(term.admin.Pods, "5m", "500ms").WithContext(t.Context()).Should(
		ContainElement(Or(HaveField("DeletionTimestamp", Not(BeNil())), upgraded)))
	term.run(find(t, string(progress.Contents()), `To halt this run and block new ones: (.* vaultproof-halt)`))
	return process.Wait()
}

func podVersions(t *testing.T, vault *reference.Vault) (versions []string) {
	harness.Must(t, vault.WaitHealthy(t.Context()))
	pods, err := vault.Target.State(t.Context())
	harness.Must(t, err)
	for _, pod := range pods {
		versions = append(versions, pod.Version)
	}
	return versions
}
