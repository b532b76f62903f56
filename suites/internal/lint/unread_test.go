package lint

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

func TestUnsealerInAFileThatIsNotRead(t *testing.T) {
	g, set := NewWithT(t), parse(t, edited(t, seal, ""))
	g.Expect(Run(t.Context(), set, Options{})).To(HaveField("Findings", ContainElement(HaveField("Cause", "manual-unseal"))))
	set.UnreadUnsealers = []string{"unseal.tf"}
	result, err := Run(t.Context(), set, Options{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Findings).NotTo(ContainElement(HaveField("Check", "OPS-19")))
	g.Expect(result.Notes).To(ContainElement("Not checked: OPS-19: unseal.tf may deploy an unsealer"))
}

func TestMisplacedValueIsTheFirstFinding(t *testing.T) {
	g, set := NewWithT(t), parse(t, edited(t, seal, ""))
	set.Warnings = []manifest.Warning{{Message: "colour is unused"}, {Message: "ha is unused", Decisive: true}}
	result, err := Run(t.Context(), set, Options{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Findings[0].Message).To(Equal("ha is unused"))
	g.Expect(result.Findings[1].Cause).To(Equal("manual-unseal"))
}
