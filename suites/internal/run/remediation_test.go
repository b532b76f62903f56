package run

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var remediated = []conformance.Check{
	{ID: "TLS-05", Remediation: conformance.Remediation{Risk: conformance.RiskData, Problem: "No TLS", Impact: "Tokens leak.", Fix: "Enable TLS.", Example: "tls_disable = false"}},
	{ID: "TLS-07", Remediation: conformance.Remediation{Risk: conformance.RiskOutage, Problem: "Wrong names"}},
	{ID: "OWN-01"},
}

func TestOnlyFailedChecksGetTheirRemediation(t *testing.T) {
	results := []report.Check{{ID: "TLS-05", Status: report.Failed}, {ID: "TLS-07", Status: report.Passed}, {ID: "OWN-01", Status: report.Failed}}
	advise(results, remediated)
	want := report.Advice{Rank: 1, Problem: "No TLS", Cost: "Tokens leak.", Fix: "Enable TLS.", Change: "tls_disable = false"}
	if got := results[0].Advice; got == nil || *got != want {
		t.Errorf("the advice is %+v, want %+v", got, want)
	}
	if results[1].Advice != nil || results[2].Advice != nil {
		t.Error("a check that passed, or one without a remediation, has advice")
	}
}

func TestABlockedCheckGetsTheRemediationOfItsCause(t *testing.T) {
	results := []report.Check{{ID: "TLS-07", Status: report.Failed, BlockedBy: "TLS-05"}}
	advise(results, remediated)
	if got := results[0].Advice; got == nil || got.Problem != "No TLS" {
		t.Errorf("the advice is %+v, want that of TLS-05", got)
	}
}
