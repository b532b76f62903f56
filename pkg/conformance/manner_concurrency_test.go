package conformance

import (
	"testing"

	"github.com/onsi/gomega"
)

func TestConcurrencyAndItsFormerName(t *testing.T) {
	g := gomega.NewWithT(t)
	original := catalogue
	t.Cleanup(func() { catalogue = original })
	catalogue = nil

	check := Check{ID: "OWN-01", Area: "own", Level: Must, Assertion: "a", Source: "s", Observe: "o", Concurrency: ReadOnly}
	It(check, Conformance, nil)
	g.Expect(lookup(check.ID).check.auditable()).To(gomega.BeTrue())

	check.Manner = OwnPods
	g.Expect(check.validate(Conformance)).To(gomega.MatchError(gomega.ContainSubstring("remove Manner")))
}
