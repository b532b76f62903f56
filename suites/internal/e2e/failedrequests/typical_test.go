package failedrequests

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// typical is a Vault as many are installed. It has no audit device and no backup, and is audited with its initial root
// token.
func typical(d *deployment) {
	d.data["sys/audit"] = "{}"
	withoutBackup(d)
	useRootToken(d)
}

func useRootToken(d *deployment) {
	const root = `{"accessor":"own","policies":["root"],"type":"service","orphan":true,"path":"auth/token/root","ttl":0}`
	d.data["auth/token/lookup-self"], d.data["accessor own"] = root, root
}

// auditWithItsRole audits a deployment with the documented permissions.
func auditWithItsRole(t *testing.T, d *deployment) *report.Report {
	c := d.start()
	c.file.TLS.CAFile = filepath.Join(t.TempDir(), "ca.crt")
	NewWithT(t).Expect(os.WriteFile(c.file.TLS.CAFile, certificatePEM(c.ca), 0o600)).To(Succeed())
	c.user = boundTo(t, audit.RBAC, map[string]string{"vaultproof-audit-connect": namespace, "vaultproof-audit-secrets": namespace})
	return c.mustSetUp(true).audit()
}

func TestAuditOfATypicalVaultReportsItsThreeRisks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := NewWithT(t)
		vault := healthy(t)
		typical(vault)
		got := auditWithItsRole(t, vault)
		g.Expect(got.Verdict).To(Equal(report.NotCertified), "%q", got.Reasons)
		var failed []report.Check
		g.Expect(got.Checks).To(ContainElement(HaveField("Status", report.Failed), &failed))
		g.Expect(failed).To(ConsistOf(HaveField("Findings", ConsistOf(HaveField("Cause", "no-backup")))))

		problems, limits := map[string]string{}, 0
		for _, w := range got.Warnings() {
			if w.NotTested {
				limits++
				continue
			}
			problems[w.Check] += w.Advice.Problem
			g.Expect(w.Advice.Rank).To(Equal(1), w.Text)
			g.Expect(w.Advice.Fix).NotTo(BeEmpty(), w.Text)
		}
		g.Expect(limits).To(BeNumerically(">", 0))
		g.Expect(problems).To(Equal(map[string]string{
			"BOOT-08": "The token of this run is a root token that never expires",
			"OPS-38":  "No audit device records who accesses secrets",
		}))
		g.Expect(got.Checks).To(ContainElement(And(
			HaveField("ID", "BOOT-08"), HaveField("Verified", "no token except this run's has the root policy"),
		)))
	})
}

func TestOnlyADeviceThatKeepsItsRecordsCountsAsAnAuditDevice(t *testing.T) {
	for file, warns := range map[string]bool{"discard": true, "/dev/null": true, "stdout": false} {
		inBubble(t, func(t *testing.T) {
			vault := healthy(t)
			vault.replaceData("sys/audit", "/vault/data/audit.log", file)
			got := vault.start().mustSetUp(true).evaluate("OPS-38", injection{}).TypedWarnings()
			want := BeEmpty()
			if warns {
				want = ConsistOf(HaveField("Cause", "no-audit-device"))
			}
			NewWithT(t).Expect(got).To(want, file)
		})
	}
}

func TestUnreadableAuditDevicesAreNotReportedAsMissing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.tokenPaths = "auth/token/"
		got := vault.start().mustSetUp(true).evaluate("OPS-38", injection{})
		NewWithT(t).Expect(got).To(And(HaveField("Status", report.Inconclusive), HaveField("Warnings", BeEmpty())))
	})
}
