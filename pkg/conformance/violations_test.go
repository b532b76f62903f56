package conformance

import (
	"reflect"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestViolationsBecomeFindings(t *testing.T) {
	proven := report.Violation{Check: "OPS-08",
		Cause: "new", Formerly: "old", Legacy: true, Object: "Job init", Detail: "token", Observed: []string{"it leaked"},
		Advice: &report.Advice{Rank: 1, Problem: "A leak", Fix: "Revoke it."}}
	second, unjudged, foreign := proven, proven, proven
	second.Detail, unjudged.Unjudged, foreign.Check = "key", "the machine was overloaded", "ISO-11"
	evaluate := func(violations ...report.Violation) (report.Check, error) {
		r := &Case{Check: Check{ID: "OPS-08"}}
		err := r.Violations(report.Promise{Violations: violations})
		return r.result(err, 0), err
	}

	if _, err := evaluate(foreign); err != nil {
		t.Errorf("the violation of another check returned %v", err)
	}
	if _, err := evaluate(unjudged); !IsOverloaded(err) {
		t.Errorf("an unjudged violation returned %v", err)
	}
	result, _ := evaluate(unjudged, proven, second, foreign)
	if want := []report.Finding{proven.Finding, second.Finding}; !reflect.DeepEqual(result.Findings, want) {
		t.Errorf("got the findings %+v, want %+v", result.Findings, want)
	}
	if result.Reason != "it leaked" {
		t.Errorf("got the reason %q, want the shared message once", result.Reason)
	}
	if len(result.Warnings) != 1 {
		t.Errorf("got the warnings %q, want the unjudged violation", result.Warnings)
	}
}
