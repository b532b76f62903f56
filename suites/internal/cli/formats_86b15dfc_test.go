package cli

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// files86b15dfc contains a complete quick run of release 86b15dfc, the first with typed warnings and the periods of each
// outage. The release's program wrote accepted.yaml and lint.* for the vault.yaml of files56bb42a. Its packages signed
// the evidence, and wrote the other JSON files with a placeholder in every empty field. The files that users write have
// the formats of files1455cd5.
const files86b15dfc = "testdata/86b15dfc"

func TestReleasedWarningsOutagesAndCoverage(t *testing.T) {
	g := NewWithT(t)
	r := requireOutput[report.Report](t, files86b15dfc, "findings.json")
	g.Expect(r.Checks[0].WarningDetails).To(HaveExactElements(HaveField("Advice", Not(BeNil()))))
	g.Expect(r.Faults[0].Outages).To(HaveValue(HaveLen(1)))
	g.Expect(r.Upgrade.Coverage).NotTo(BeNil())
	g.Expect(r.Upgrade.Failover).NotTo(BeNil())
}

func TestReleasedEvidenceOf86b15dfc(t *testing.T) {
	isolate(t)
	file, key := filepath.Join(files86b15dfc, "evidence.json"), filepath.Join(files86b15dfc, "public.pem")
	_, _, err := execute(t, "verify", file, "--key", key, "--profile", "quick")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
}
