package run

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestEvidenceDistinguishesAReplacedProfile(t *testing.T) {
	g, checks := NewWithT(t), []conformance.Check{{ID: "ACT-01"}, {ID: "RES-01"}}
	g.Expect(profileInEvidence("certify", []string{"*"}, checks)).To(Equal("certify"))
	g.Expect(profileInEvidence("certify", []string{"ACT-01"}, checks)).To(Equal("custom certify"))
	g.Expect(profileInEvidence("mine", []string{"ACT-01"}, checks)).To(Equal("mine"))
}
