package cli

import (
	"bytes"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// files2a22b93b contains a complete quick run of release 2a22b93b, the first with sizes and diagnoses. The release's
// program wrote accepted.yaml and lint.* for the vault.yaml of files56bb42a. Its packages signed the evidence, wrote
// killed.ndjson, and wrote the other JSON files with a placeholder in every empty field. The files that users write have
// the formats of files1455cd5.
const files2a22b93b = "testdata/2a22b93b"

func TestReleasedSizesAndDiagnoses(t *testing.T) {
	g := NewWithT(t)
	r := requireOutput[report.Report](t, files2a22b93b, "findings.json")
	g.Expect(r.Target.Size).NotTo(BeNil())
	g.Expect(r.Faults[0].Diagnosis).NotTo(BeNil())
}

func TestReleasedEvidenceHasItsScope(t *testing.T) {
	g := NewWithT(t)
	key, err := evidence.PublicKey(filepath.Join(files2a22b93b, "public.pem"))
	g.Expect(err).NotTo(HaveOccurred())
	claim, err := evidence.Verify(t.Context(), filepath.Join(files2a22b93b, "evidence.json"), key)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(claim.Run.Scope).To(Equal("4 of 4 promises verified"))
}

// killed.ndjson is a journal with one open entry of each kind.
func TestReleasedJournalOfEveryKind(t *testing.T) {
	g := NewWithT(t)
	text := readFile(t, files2a22b93b, "killed.ndjson")
	open, broken, err := fault.Open(bytes.NewReader(text))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(broken).To(BeEmpty())
	var kinds []string
	var written bytes.Buffer
	for _, entry := range open {
		kinds = append(kinds, entry.Ref.Kind)
		g.Expect(printJSON(&written, entry)).To(Succeed())
	}
	g.Expect(kinds).To(ConsistOf("PodChaos", "NetworkChaos",
		fault.KindCordon, fault.KindNode, "SecretVersion", "FileLimit", "StoppedProcess",
		"ThrottledDisk", "Label", fault.KindHold, "Role", "Pod", "Namespace",
		fault.KindExternalSecret, "LoginRole", "Unseal"))
	g.Expect(holds(values(t, written.Bytes()), values(t, text))).To(BeTrue(), "an entry lost a field:\n%s", &written)
}
