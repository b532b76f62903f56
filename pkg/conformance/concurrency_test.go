package conformance

import (
	"testing"

	"github.com/onsi/gomega"
)

func TestFormerFieldNamesOfCheck(t *testing.T) {
	g := gomega.NewWithT(t)
	original := catalogue
	t.Cleanup(func() { catalogue = original })
	catalogue = nil

	check := Check{ID: "OWN-01", Area: "own", Level: Must, Assertion: "a", Source: "s", Observe: "o", Concurrency: ReadOnly}
	It(check, Conformance, nil)
	g.Expect(lookup(check.ID).check.auditable()).To(gomega.BeTrue())
	g.Expect(lookup(check.ID).check.Manner).To(gomega.Equal(ReadOnly))

	check.Manner = OwnPods
	g.Expect(check.validate(Conformance)).To(gomega.MatchError(gomega.ContainSubstring("remove Manner")))

	check.ID = "OWN-02"
	check.Concurrency = Disturbs
	It(check, Conformance, nil)
	g.Expect(lookup(check.ID).check.Concurrency).To(gomega.Equal(OwnPods))

	It(Check{ID: "OWN-03", Area: "own", Level: Must, Assertion: "a", Source: "s", Observe: "o", Last: true, Strikes: true}, Chaos, nil)
	g.Expect(lookup("OWN-03").injectsFault()).To(gomega.BeTrue())
}
