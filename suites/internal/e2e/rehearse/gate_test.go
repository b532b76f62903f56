//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// gateAPullRequest runs the step of the gate's pipelines for a change of the tag, with only the documented roles.
func gateAPullRequest(t *testing.T, deployed *shape.Vault, vault *target.Target, version, image string) {
	g, dir, artifacts := NewWithT(t), t.TempDir(), harness.Reports(t, "gate")
	render := func(name, image string) string {
		s := deployed.Shape
		s.Image = image
		objects, err := s.Render()
		harness.Must(t, err)
		text, err := objects.Vault.YAML()
		harness.Must(t, err)
		harness.Must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		return filepath.Join(dir, name)
	}
	base, next, accepted := render("old.yaml", deployed.Image), render("new.yaml", image), ""
	// The manifests lack IPC_LOCK, which the official image of this version requires, and the one on the nodes does not.
	if version == "2.0.1" {
		accepted = filepath.Join(dir, "accepted.yaml")
		harness.Command(t, "lint", "--base", base, "--write-accepted", accepted, next).Run()
		testaccepted.Review(t, accepted)
	}
	script, err := filepath.Abs("../../../../deploy/pull-request/run.sh")
	harness.Must(t, err)
	user, before := granted.For(t, vault, access.UpgradeGate), podIdentities(t, vault)

	step := harness.Command(t, script, "gate", "--kubeconfig", user.Kubeconfig, "--namespace", vault.Namespace,
		"--cluster-name", "staging", "--token-file", user.TokenFile)
	step.Cmd.Path, err = exec.LookPath("bash")
	harness.Must(t, err)
	step.Cmd.Env = append(os.Environ(), "VP_PROGRAM="+harness.Program(t), "VP_ARTIFACTS="+artifacts,
		"VP_BASE="+base, "VP_MANIFESTS="+next, "VP_ACCEPTED="+accepted, "VP_UNSEAL_KEYS="+strings.Join(deployed.Keys, ","))
	g.Expect(step.Run().ExitCode()).To(BeZero())

	latest := filepath.Join(artifacts, report.LatestUpgrade)
	r, err := report.Load(latest)
	harness.Must(t, err)
	g.Expect(r.Upgrade.To).To(Equal(version))
	g.Expect(r.Upgrade.OutageMS).NotTo(BeNil())
	g.Expect(r.Upgrade.NotChecked).NotTo(ContainElement(MatchRegexp("lacks permission|forbidden")))
	g.Expect(r.Checks).To(ContainElement(And(HaveField("ID", "rehearse-new"), HaveField("Status", report.Passed))))
	g.Expect(filepath.Join(latest, r.Upgrade.RollbackScript)).To(BeARegularFile())
	g.Expect(os.ReadFile(filepath.Join(artifacts, "summary.md"))).To(ContainSubstring("Cluster staging, namespace " + vault.Namespace))
	g.Expect(podIdentities(t, vault)).To(Equal(before), "the original restarted")
}
