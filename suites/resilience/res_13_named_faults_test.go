package resilience

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/degraded"
)

func TestEveryNamedFaultExists(t *testing.T) {
	for name, named := range conformance.NamedFaults {
		walks := slices.ContainsFunc(walkFaults, func(f walkFault) bool { return f.kind == name && f.lasts == named.Lasts })
		if !walks && !slices.Contains(degraded.Kinds, degraded.Kind(name)) {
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
