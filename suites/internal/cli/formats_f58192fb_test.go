package cli

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// filesF58192fb contains a complete quick run of release f58192fb, the first with upgrade gate. The release's program
// wrote accepted.yaml and lint.* for the vault.yaml of files56bb42a. Its packages wrote gate.json from sample data,
// signed the evidence, and wrote the other JSON files with a placeholder in every empty field. The files that users
// write have the formats of files1455cd5.
const filesF58192fb = "testdata/f58192fb"

func TestReleasedGateReport(t *testing.T) {
	g := NewWithT(t)
	g.Expect(requireOutput[report.Report](t, filesF58192fb, "findings.json").Upgrade).NotTo(BeNil())

	r := requireOutput[report.Report](t, filesF58192fb, "gate.json")
	report.Judge(&r, nil)
	g.Expect(r.Upgrade.Answer).To(Equal("no"))
	dir := t.TempDir()
	g.Expect(report.Write(dir, &r, nil)).To(Succeed())
	for _, name := range []string{"report.json", "report.html", "report.md", "junit.xml"} {
		g.Expect(os.ReadFile(filepath.Join(dir, name))).To(ContainSubstring("kv/data//app"), name)
	}
}

func TestReleasedEvidenceOfF58192fb(t *testing.T) {
	isolate(t)
	file, key := filepath.Join(filesF58192fb, "evidence.json"), filepath.Join(filesF58192fb, "public.pem")
	_, _, err := execute(t, "verify", file, "--key", key, "--profile", "quick")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
}
