package vaulttest

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestEachPromiseIsMatchedSeparately(t *testing.T) {
	g := NewWithT(t)
	result := Result{Promises: []report.Promise{
		{Name: report.Routing, Status: report.Violated, Text: "routed to vault-0", Violations: []report.Violation{{}}},
		{Name: report.Reunseal, Status: report.NotVerified},
		{Name: report.Custody, Status: report.Held},
	}}
	g.Expect(result).To(KeepPromise(report.Custody))
	g.Expect(result).NotTo(KeepPromise(report.Reunseal))
	g.Expect(result).NotTo(KeepPromise(report.Routing))

	g.Expect(result).To(ViolatePromise(report.Routing))
	g.Expect(result).NotTo(ViolatePromise(report.Reunseal))
	g.Expect(ViolatePromise(report.Routing).NegatedFailureMessage(result)).
		To(MatchRegexp(`(?s)not to violate the promise routing\n.*routed to vault-0`))

	_, err := ViolatePromise(report.Writes).Match(result)
	g.Expect(err).To(MatchError(ContainSubstring("has no promise")), "a negated matcher must not pass without a record")
}
