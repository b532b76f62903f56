package resilience

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestEveryNamedFaultExists(t *testing.T) {
	for name, named := range conformance.NamedFaults {
		if !named.Name.Exists() || string(named.Name) != name {
			t.Errorf("no fault is named %s", name)
		}
	}
}

func TestOnlyAMissingAlertIsAFailure(t *testing.T) {
	g := NewWithT(t)
	expected, err := alerts.Select("vault", []string{"A"})
	g.Expect(err).NotTo(HaveOccurred())
	result := func(seen report.Alerts) error {
		return alertResult(&conformance.Case{}, "zone-loss", alerts.Expect(&seen, expected))
	}
	g.Expect(result(report.Alerts{Fired: []report.Alert{{Name: "A"}}})).To(Succeed())
	g.Expect(result(report.Alerts{})).To(Satisfy(conformance.IsFailure))
	g.Expect(result(report.Alerts{Earlier: []report.Alert{{Name: "A"}}})).To(And(HaveOccurred(), Not(Satisfy(conformance.IsFailure))))
}
