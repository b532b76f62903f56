package cli

import (
	"bytes"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// files1455cd5 contains a complete quick run of release 1455cd5, the first with promises and a trend. The release's
// program wrote accepted.yaml and lint.* for the vault.yaml of files56bb42a. Its packages signed the evidence, and wrote
// findings.json with a placeholder in every empty field. Its other formats are those of files632afa0.
const files1455cd5 = "testdata/1455cd5"

func TestReleasedRecordKeepsItsPromises(t *testing.T) {
	for _, release := range []string{"1455cd5", "2a22b93b", "f58192fb", "86b15dfc"} {
		t.Run(release, func(t *testing.T) { requirePromises(t, releasedRun(t, release)) })
	}
}

func requirePromises(t *testing.T, dir string) {
	isolate(t)
	g := NewWithT(t)
	stored := requireOutput[report.Report](t, dir, report.JSONFile)
	out, _, err := execute(t, "rejudge", dir)
	g.Expect(err).NotTo(HaveOccurred(), out)
	g.Expect(stored.Promises).To(HaveLen(4))
	for _, p := range stored.Promises {
		g.Expect(out).To(MatchRegexp(`(?m)^%s +%s: `, p.Name, p.Status))
	}
}

func TestReleasedFilesOf1455cd5(t *testing.T) {
	isolate(t)
	g := NewWithT(t)
	path := func(name string) string { return filepath.Join(files1455cd5, name) }
	requireOutput[report.Report](t, files1455cd5, "findings.json")
	requireOutput[lint.Result](t, files1455cd5, "lint.json")

	_, _, err := execute(t, "verify", path("evidence.json"), "--key", path("public.pem"), "--profile", "quick")
	g.Expect(err).NotTo(HaveOccurred())

	file, err := target.LoadFile(path("target.yaml"))
	g.Expect(err).NotTo(HaveOccurred())
	requireFields(t, files1455cd5, "target.yaml", file)

	open, broken, err := fault.Open(bytes.NewReader(readFile(t, files1455cd5, fault.JournalFile)))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(broken).To(BeEmpty())
	g.Expect(open).To(HaveLen(1), "the journal ends before the last undo")
}
