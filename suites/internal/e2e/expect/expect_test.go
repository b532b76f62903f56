package expect

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

var example = &report.Report{Checks: []report.Check{
	{ID: "passed", Status: report.Passed},
	{ID: "warned", Status: report.Passed, Warnings: []string{"about Secret keys"}},
	{ID: "inapplicable", Status: report.Skipped, Inapplicable: true, Reason: "no Raft"},
	{ID: "inconclusive", Status: report.Inconclusive, Reason: "no token"},
	{ID: "unexplained", Status: report.Skipped},
	{ID: "gated", Status: report.Skipped, BlockedBy: "failed"},
	{ID: "consequence", Level: report.Must, Status: report.Failed, BlockedBy: "failed"},
	{ID: "optional", Level: report.Should, Status: report.Failed},
	{ID: "failed", Level: report.Must, Status: report.Failed, Warnings: []string{"about Secret keys"}, Findings: []report.Finding{
		{Cause: "open-port/8200", Object: "Service vault", Observed: []string{"pod vault-0 accepts it"}},
		{Cause: "renamed", Formerly: Other, Legacy: true},
		{Cause: "new", Formerly: Other},
	}},
}}

// Each result must match exactly the listed checks of the example.
func TestVerify(t *testing.T) {
	for result, want := range map[Result][]string{
		Passes(""):                 {"passed", "warned"},
		NotApplicable(""):          {"inapplicable"},
		Quiet(""):                  {"passed", "warned", "inapplicable"},
		Silent(""):                 {"passed", "inapplicable"},
		Warns("", "keys"):          {"warned"},
		Warns("", "token"):         nil,
		Warns("", "keys").Absent(): {"passed", "inapplicable"},
		NoResult(""):               {"inapplicable", "inconclusive"},
		NotRun("", "failed"):       {"gated"},
		NotRun("", "another"):      nil,
		FailsWith("", "failed"):    {"consequence"},
		FailsWith("", "another"):   nil,

		Fails("", "open-port"):                     {"failed"},
		Fails("", "open-port/8200"):                {"failed"},
		Fails("", "open"):                          nil,
		Fails("", "open-port").On("Service vault"): {"failed"},
		Fails("", "open-port").On("Service other"): nil,
		Fails("", "open-port").Naming("vault-0"):   {"failed"},
		Fails("", "open-port").Naming("vault-1"):   nil,
		Fails("", "renamed").Formerly(Other):       {"failed"},
		Fails("", "renamed").Formerly("another"):   nil,
		Fails("", "new").Formerly(Other):           nil,
	} {
		var got []string
		for _, c := range example.Checks {
			result.Check = c.ID
			if Verify(example, result) == nil {
				got = append(got, c.ID)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s matches %v, want %v", result, got, want)
		}
	}
	if Verify(example, Quiet("missing")) == nil {
		t.Error("a check that is not in the report was accepted")
	}
}

func TestVerifyOnly(t *testing.T) {
	if err := VerifyOnly(example, Fails("failed", "open-port"), Warns("failed", "keys")); err != nil {
		t.Error(err)
	}
	if VerifyOnly(example, Passes("passed")) == nil {
		t.Error("a false alarm was accepted")
	}
}
