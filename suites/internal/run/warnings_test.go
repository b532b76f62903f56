package run

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestWarningOfAMonitorKeepsItsTypeAndQualifiesThePass(t *testing.T) {
	check := conformance.Check{ID: "OWN-01", Title: "no log has a secret"}
	atRest, monitor := &conformance.Case{Check: check}, &conformance.Case{Check: check}
	monitor.NotTested("one log is lost")
	got := withMonitorResult(resultOfCase(atRest, nil, 0), resultOfCase(monitor, nil, 0))
	g := gomega.NewWithT(t)
	g.Expect(got.TypedWarnings()).To(gomega.ConsistOf(gomega.HaveField("NotTested", true)))
	g.Expect(got.Verified).To(gomega.Equal("no log has a secret, as far as the run could test"))
}
