package run

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func resultOfError(id string, err error) report.Check {
	return resultOfCase(&conformance.Case{Check: conformance.Check{ID: id, Level: conformance.Must}, Target: &target.Target{StatefulSet: "vault"}}, err, 0)
}

func TestOneCauseInTwoChecks(t *testing.T) {
	shared := conformance.Cause{ID: "shared", Risk: conformance.RiskData, Problem: "its own headline"}
	results := []report.Check{
		resultOfError("OWN-01", shared.Errorf("", "a")), resultOfError("OWN-02", shared.Errorf("", "b")),
		resultOfError("OWN-03", shared.Errorf("Service s", "c")), resultOfError("OWN-04", errors.New("d")), resultOfError("OWN-05", errors.New("e")),
		resultOfError("OWN-06", report.BlockedError{By: "OWN-02", Reason: "f"}),
	}
	advise(results, []conformance.Check{{ID: "OWN-01", Remediation: conformance.Remediation{Risk: conformance.RiskOutage, Problem: "headline", Impact: "impact", Fix: "Fix it."}}})
	linkCauses(results, nil)
	for i, want := range []string{"", "OWN-01", "", "", "", "OWN-01"} {
		if results[i].BlockedBy != want {
			t.Errorf("%s is blocked by %q, want %q", results[i].ID, results[i].BlockedBy, want)
		}
	}
	if got, want := *results[0].Findings[0].Advice, (report.Advice{Rank: 1, Problem: "its own headline", Fix: "Fix it."}); got != want {
		t.Errorf("the advice is %+v, want %+v", got, want)
	}
	s := given{accepted: []report.Acceptance{{Check: "OWN-01", Cause: "shared", Object: "StatefulSet vault", Until: "2999-01-01"}}}.runner()
	if !s.results.accepts(resultOfError("OWN-02", shared.Errorf("", "b"))) || s.results.accepts(resultOfError("OWN-01", conformance.Cause{ID: "added"}.Errorf("", "b"))) {
		t.Error("a restart precondition must be accepted for the same cause, and only for that")
	}
}
