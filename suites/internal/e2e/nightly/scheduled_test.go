//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// alertTimeout covers two evaluations of the shipped rules.
const alertTimeout = "150s"

func TestTruncatedBackupIsReported(t *testing.T) {
	g := NewWithT(t)
	deployed, vault := deployChartVault(t, 1, shape.Manual)
	s := newSite(t, vault)
	s.allowAudit()
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		harness.Must(t, root.Sys().MountWithContext(ctx, "kv", &api.MountInput{Type: "kv"}))
		return root.KVv1("kv").Put(ctx, "app", map[string]any{"password": "of-the-application"})
	}))
	var keys []string
	for i, key := range deployed.Keys {
		keys = append(keys, fmt.Sprintf("key-%d=%s", i, key))
	}
	s.createSecret("vaultproof-drill-"+vault.Namespace+"-keys", keys...)
	drill, audit := s.schedule("drill s3://backups/vault", retrieve.DrillCronJob), s.schedule("audit", retrieve.AuditCronJob)
	snapshot := s.snapshot()
	s.upload("vault/1.snap", snapshot)

	audited := s.night(audit, "audit", report.NotCertified) // the Vault has the chart's defaults
	sound := s.night(drill, "sound", report.Certified)
	g.Expect(sound.Message.Text).To(HavePrefix("GO"))
	g.Eventually(s.failingJobs, alertTimeout, "1s").Should(ConsistOf("audit"))

	s.upload("vault/2.snap", snapshot[:len(snapshot)/2])
	truncated := s.night(drill, "truncated", report.NotCertified)
	g.Expect(truncated.Message.Text).To(ContainSubstring("s3://backups/vault/2.snap"))
	g.Expect(truncated.Message.Text).To(ContainSubstring("truncated"))

	dir := s.retrieve()
	page, err := os.ReadFile(filepath.Join(dir, report.HistoryFile))
	harness.Must(t, err)
	for _, run := range []string{audited.Message.RunID, sound.Message.RunID, truncated.Message.RunID} {
		g.Expect(string(page)).To(ContainSubstring(run + "/" + report.HTMLFile))
		g.Expect(filepath.Join(dir, run, report.HTMLFile)).To(BeARegularFile())
	}
	g.Expect(statusOf(t, filepath.Join(dir, audited.Message.RunID), rootTokenCheck)).To(Equal(report.Failed))
	g.Eventually(s.failingJobs, alertTimeout, "1s").Should(ConsistOf("audit", "drill"))

	accountOf := func(c cronJob) string { return "system:serviceaccount:" + access.Namespace + ":" + c.Name }
	g.Expect(s.may(accountOf(audit), "create", "pods/exec", vault.Namespace)()).To(BeFalse())
	g.Expect(s.may(accountOf(drill), "delete", "pods", vault.Namespace)()).To(BeFalse())
	s.revoke("nightly drill -n " + vault.Namespace)
	g.Eventually(s.may(accountOf(drill), "list", "pods", vault.Namespace)).Should(BeFalse())
	g.Expect(s.may(accountOf(audit), "list", "pods", vault.Namespace)()).To(BeTrue())
	g.Expect(retrieve.List(t.Context(), vault.Client)).To(ConsistOf(HaveField("Name", audit.Name)))
}

// rootTokenCheck has a result only if the audit has logged in.
const rootTokenCheck = "BOOT-08"

func statusOf(t *testing.T, run, check string) report.Status {
	r, err := report.Load(run)
	harness.Must(t, err)
	for _, c := range r.Checks {
		if c.ID == check {
			return c.Status
		}
	}
	return ""
}

func TestJobsOfTheStack(t *testing.T) {
	g := NewWithT(t)
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: stack.DefaultNamespace})
	harness.Must(t, err)
	s := newSite(t, vault)
	s.allowAudit()
	s.upload("vault/1.snap", s.snapshot()) // the stack on kind stores none

	s.night(s.schedule("drill s3://backups/vault", retrieve.DrillCronJob), "drill", report.Certified)

	// Outside a run on kind, the stack's lack of backups can be a finding.
	audited := s.night(s.schedule("audit", retrieve.AuditCronJob), "audit", report.Certified, report.NotCertified)
	g.Expect(statusOf(t, filepath.Join(s.retrieve(), audited.Message.RunID), rootTokenCheck)).To(Equal(report.Passed))

	failover := s.schedule("failover --trials 1", retrieve.CronJob)
	s.run("kubectl patch configmap vaultproof-settings-"+vault.Namespace+" -n "+access.Namespace+
		` -p '{"data": {"budgets.yaml": "RES-01: 20s"}}'`, "") // a busy machine must not change the verdict
	runner := &failover.Spec.JobTemplate.Spec.Template.Spec.Containers[0]
	runner.Args = append(runner.Args, "-run-checks=RES-01", "-budgets=/settings/budgets.yaml")
	s.night(failover, "failover", report.VerdictPassed)
}
