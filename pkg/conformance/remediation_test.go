package conformance

import (
	"testing"
)

func TestAnUnknownRiskIsRejected(t *testing.T) {
	for risk, valid := range map[Risk]bool{-1: false, 0: true, RiskSafeguard: true, RiskSafeguard + 1: false} {
		c := good()
		c.Remediation.Risk = risk
		if err := c.validate(Conformance); (err == nil) != valid {
			t.Errorf("risk %d: %v", risk, err)
		}
	}
}
