//go:build e2e

package manual

import (
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

func failover(t *testing.T, term *terminal, _ *reference.Vault) {
	term.run(failoverPage.steps(t)...)
	g, r := NewWithT(t), term.report("latest")
	g.Expect(r.Verdict).To(Equal(report.VerdictPassed), "the manual's roles omit Chaos Mesh")
	g.Expect(r.LeftOut).To(ContainElement(HaveField("Required", true)))
	g.Expect(r.Reasons).NotTo(ContainElement(ContainSubstring("from outside the cluster are not evaluated")))
}

// dryRunWithObstacles requires one dry run to report all obstacles, and none before they exist.
func dryRunWithObstacles(t *testing.T, term *terminal, _ *reference.Vault) {
	g, dryRun := NewWithT(t), term.prepare(failoverPage.steps(t), 2)[0]
	g.Expect(term.run(dryRun)).NotTo(MatchRegexp(`lacks\s+permissions|Cannot\s+verify|is\s+blocked`))

	term.run("echo hvs.CAESIExpiredExpiredExpiredExpired > expired.token")
	expired := term.command(strings.Replace(dryRun, "failover.token", "expired.token", 1)).Run()
	g.Expect(expired.ExitCode()).To(Equal(report.ExitCode(report.Infrastructure)))
	g.Expect(unwrap(expired.Output())).To(ContainSubstring("the token is invalid or expired"))

	setClientPort := func(port string) {
		term.run(`kubectl patch networkpolicy vault -n NAMESPACE --type json ` +
			`-p '[{"op": "replace", "path": "/spec/ingress/1/ports/0/port", "value": ` + port + `}]'`)
	}
	setClientPort("8300")
	defer setClientPort("8200")
	term.run(
		"kubectl delete role vaultproof-load vaultproof-failover -n NAMESPACE",
		"vaultproof setup failover --policy | grep -v -e sys/mounts/ -e sys/plugins/ | vault policy write vaultproof-failover -")
	refused := term.command(dryRun).Run()
	g.Expect(refused.ExitCode()).To(Equal(report.ExitCode(report.Infrastructure)))
	for _, want := range []string{
		"delete pods", "create pods/eviction", "sys/mounts/vaultproof-probe", "sys/plugins/catalog",
		"the prober is blocked by NetworkPolicy",
	} {
		g.Expect(unwrap(refused.Output())).To(ContainSubstring(want))
	}
}

func unwrap(output string) string { return strings.Join(strings.Fields(output), " ") }

func TestOnePodWithManualUnsealing(t *testing.T) {
	if testing.Short() {
		t.Skip("the short form uses only the reference Vault")
	}
	g, config := NewWithT(t), harness.Config(t)
	vault, err := shape.New(config, shape.Shape{
		Name: "manual-one-pod", Image: kindenv.LoadVault(t, reference.Version),
		ReadyOnly: true, Replicas: 1, Storage: shape.File, Unsealer: shape.Manual,
	})
	harness.Must(t, err)
	harness.Cleanup(t, vault.Remove)
	harness.Must(t, vault.Deploy(t.Context()))
	token := testutil.WriteFile(t, filepath.Join(t.TempDir(), "token"), vault.Token)
	admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: token})
	harness.Must(t, err)

	term := newTerminal(t, admin, token)
	term.values["KEYS_FILE"] = testutil.WriteFile(t, filepath.Join(t.TempDir(), "keys"), strings.Join(vault.Keys, "\n"))
	steps := unsealingSteps(t)
	steps[len(steps)-1] = strings.Replace(steps[len(steps)-1], "--unseal", "--unseal --restart-only-pod", 1)
	term.run(steps...)
	g.Expect(term.report("latest").Checks).To(ContainElement(
		And(HaveField("ID", "OPS-19"), WithTransform(report.Line, ContainSubstring("unsealed by this run")))))
	g.Expect(term.report("latest").Checks).To(ContainElement(And(HaveField("ID", "RES-14"), HaveField("Status", report.Passed))))
	g.Expect(vault.WaitHealthy(t.Context())).To(Succeed())
}
