package report

import (
	"strings"
	"testing"
	"time"
)

func check(id string, level string, status Status) Check {
	return Check{ID: id, Area: "routing", Level: level, Status: status, Reason: "it was so"}
}

func inapplicableCheck(status Status) Check {
	c := check("BOOT-09", Must, status)
	c.Inapplicable = true
	return c
}

// lastDay is the last day of the acceptances in these tests.
var lastDay = time.Date(2027, 3, 31, 23, 0, 0, 0, time.UTC)

var accepted = []Acceptance{{Check: "ACT-02", Reason: "the new ingress comes in April", Owner: "jane", Until: "2027-03-31"}}

// TestJudge has a failing input for every way of not being certified.
func TestJudge(t *testing.T) {
	good := check("ACT-01", Must, Passed)
	worse := &Baseline{RunID: "earlier", Failed: []string{"ACT-02"}, Times: []Timing{{Check: "ACT-02", Kind: "pod-delete", What: "outage", Outcome: Slower}}}
	witnessed := Fault{ID: "RES-01#1", Kind: "pod-delete", Target: "vault-0", Witness: "another uid"}
	for _, test := range []struct {
		name     string
		report   Report
		required []string
		want     Verdict
		reason   string // part of one of the reasons; empty if no reason is expected
	}{
		{"all is well", Report{Checks: []Check{good}, Faults: []Fault{witnessed}}, []string{"ACT-01"}, Certified, ""},
		{"a skipped SHOULD does not block", Report{Checks: []Check{good, check("ACT-10", Should, Skipped)}}, nil, Certified, ""},
		{"a failed SHOULD is reported and does not block", Report{Checks: []Check{good, check("ACT-10", Should, Failed)}}, nil,
			Certified, "ACT-10 failed, which is only a warning because its level is SHOULD: it was so."},

		{"no check", Report{}, nil, VerdictInconclusive, "No check was run."},
		{"no check, though some were required", Report{}, []string{"ACT-01"}, VerdictInconclusive, "The profile requires ACT-01, which was not run."},
		{"nothing but a SHOULD", Report{Checks: []Check{check("ACT-10", Should, Passed)}}, nil, VerdictInconclusive, "No MUST check passed"},
		{"nothing but a failed SHOULD", Report{Checks: []Check{check("ACT-10", Should, Failed)}}, nil, VerdictInconclusive, "No MUST check passed"},
		{"a MUST failed", Report{Checks: []Check{good, check("ACT-02", Must, Failed)}}, nil, NotCertified, "ACT-02 failed: it was so."},
		{"a required SHOULD failed", Report{Checks: []Check{good, check("ACT-10", Should, Failed)}}, []string{"ACT-10"}, NotCertified, "ACT-10 failed: it was so."},
		{"a check of unknown level failed", Report{Checks: []Check{good, check("ACT-02", "must", Failed)}}, nil, NotCertified, "ACT-02 failed"},
		{"a MUST was skipped", Report{Checks: []Check{good, check("ACT-02", Must, Skipped)}}, nil, VerdictInconclusive, "ACT-02 was skipped: it was so."},
		{"an inapplicable MUST was skipped", Report{Checks: []Check{good, inapplicableCheck(Skipped)}}, nil, Certified, "BOOT-09 is not applicable to this Vault: it was so."},
		{"nothing but what is not applicable", Report{Checks: []Check{inapplicableCheck(Skipped)}}, nil, VerdictInconclusive, "No MUST check passed"},
		{"a gap in the profile", Report{Checks: []Check{good}, Gaps: []string{"no fault is left"}}, nil, VerdictInconclusive, "no fault is left."},
		{"a gap outside the chosen checks", Report{Checks: []Check{good}, Chosen: []string{"ACT-01"}, Gaps: []string{"no fault is left"}}, []string{"ACT-01", "RES-01"}, VerdictPassed, "is not certified by this run"},
		{"longer budgets", Report{Checks: []Check{good}, LongerBudgets: []string{"RES-01 10m0s instead of 8s"}}, nil, Certified, "longer budgets than the defaults (--budgets): RES-01 10m0s instead of 8s."},
		{"a remark on the evaluation", Report{Checks: []Check{good}, Remarks: []string{"outages may last longer"}}, nil, Certified, "outages may last longer."},
		{"an inapplicable check that failed", Report{Checks: []Check{good, inapplicableCheck(Failed)}}, nil, NotCertified, "BOOT-09 failed"},
		{"an inapplicable check that is required", Report{Checks: []Check{good, inapplicableCheck(Skipped)}}, []string{"BOOT-09"}, VerdictInconclusive, "BOOT-09 was skipped"},
		{"a MUST was inconclusive", Report{Checks: []Check{good, check("ACT-02", Must, Inconclusive)}}, nil, VerdictInconclusive, "ACT-02 was inconclusive"},
		{"a MUST has no status", Report{Checks: []Check{good, check("ACT-02", Must, "")}}, nil, VerdictInconclusive, "ACT-02 was inconclusive"},
		{"a required SHOULD was skipped", Report{Checks: []Check{good, check("ACT-10", Should, Skipped)}}, []string{"ACT-10"}, VerdictInconclusive, "ACT-10 was skipped"},
		{"required checks are absent", Report{Checks: []Check{good}}, []string{"RES-02", "ACT-01", "BOOT-01"}, VerdictInconclusive, "The profile requires BOOT-01 and RES-02, which were not run."},
		{"a fault has no witness", Report{Checks: []Check{good}, Faults: []Fault{{ID: "RES-02#3", Kind: "process-kill", Target: "vault-1", Witness: " "}}}, nil,
			VerdictInconclusive, "RES-02#3 (process-kill of vault-1) has no witness"},
		{"an acknowledged write was lost", Report{Checks: []Check{good}, Faults: []Fault{{ID: "RES-02#1", Kind: "process-kill", Target: "vault-1", Witness: "137", AckedWritesLost: 1}}}, nil,
			NotCertified, "RES-02#1 (process-kill of vault-1) lost 1 write that Vault had acknowledged."},
		{"the run was interrupted", Report{Checks: []Check{good}, Interrupted: "by Ctrl-C"}, nil, VerdictInconclusive, "The run was interrupted: by Ctrl-C."},
		{"the infrastructure broke", Report{Checks: []Check{good}, Broken: "the API server is gone"}, nil, Infrastructure, "the API server is gone."},

		{"chosen checks passed", Report{Profile: "any", Checks: []Check{good, check("ACT-02", Must, Skipped)}, Chosen: []string{"ACT-01"}}, []string{"ACT-01", "ACT-02"},
			VerdictPassed, "Vault is not certified by this run: profile any also requires 1 check that the run did not select."},
		{"a chosen SHOULD passed", Report{Checks: []Check{check("ACT-10", Should, Passed)}, Chosen: []string{"ACT-10"}}, []string{"ACT-01"}, VerdictPassed, "is not certified by this run"},
		{"a chosen SHOULD failed", Report{Checks: []Check{good, check("ACT-10", Should, Failed)}, Chosen: []string{"ACT-01", "ACT-10"}}, []string{"ACT-02"}, NotCertified, "ACT-10 failed"},
		{"a chosen check was skipped", Report{Checks: []Check{good, check("ACT-02", Must, Skipped)}, Chosen: []string{"ACT-01", "ACT-02"}}, []string{"ACT-03"}, VerdictInconclusive, "ACT-02 was skipped"},
		{"an inapplicable check was chosen", Report{Checks: []Check{good, inapplicableCheck(Skipped)}, Chosen: []string{"ACT-01", "BOOT-09"}}, []string{"ACT-03"}, VerdictPassed, "is not certified by this run"},
		{"a chosen check was interrupted", Report{Checks: []Check{good}, Chosen: []string{"ACT-01"}, Interrupted: "by Ctrl-C"}, []string{"ACT-02"}, VerdictInconclusive, "by Ctrl-C"},

		{"a failure that is accepted", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Failed)}, Accepted: accepted}, []string{"ACT-02"}, Certified,
			"ACT-02 failed, which is accepted by jane until 2027-03-31: the new ingress comes in April. Observed: it was so."},
		{"one that is accepted no longer", Report{Ended: lastDay.AddDate(0, 0, 1), Checks: []Check{good, check("ACT-02", Must, Failed)}, Accepted: accepted}, nil, NotCertified, "acceptance by jane expired after 2027-03-31"},
		{"another failure than the accepted one", Report{Ended: lastDay, Checks: []Check{good, check("ACT-03", Must, Failed)}, Accepted: accepted}, nil, NotCertified, "ACT-03 failed: it was so."},
		{"an accepted check that was skipped", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Skipped)}, Accepted: accepted}, nil, VerdictInconclusive, "ACT-02 was skipped"},
		{"an accepted failure that is gone", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Passed)}, Accepted: accepted}, nil, Certified, "remove it from the accepted findings file"},
		{"an accepted check that lost a write", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Failed)}, Accepted: accepted,
			Faults: []Fault{{ID: "ACT-02#1", Kind: "pod-delete", Target: "vault-1", Witness: "gone", AckedWritesLost: 2}}}, nil, NotCertified, "lost 2 writes"},

		{"an accepted failure that the baseline does not have", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Failed)}, Accepted: accepted, Baseline: worse}, nil,
			Certified, "ACT-02 passed in baseline run earlier and failed in this run.\nACT-02 (pod-delete) is significantly slower"},
		{"the same, accepted no longer", Report{Ended: lastDay.AddDate(0, 0, 1), Checks: []Check{good, check("ACT-02", Must, Failed)}, Accepted: accepted, Baseline: worse}, nil,
			NotCertified, "ACT-02 passed in baseline run earlier"},
		{"one that became slower and did not fail", Report{Ended: lastDay, Checks: []Check{good, check("ACT-02", Must, Passed)}, Accepted: accepted, Baseline: &Baseline{RunID: "earlier", Times: worse.Times}}, nil,
			NotCertified, "ACT-02 (pod-delete) is significantly slower"},

		{"infrastructure outweighs a failure", Report{Broken: "the API server is gone", Checks: []Check{check("ACT-02", Must, Failed)}}, nil, Infrastructure, "ACT-02 failed"},
		{"a failure outweighs what is unproven", Report{Checks: []Check{check("ACT-02", Must, Failed), check("ACT-03", Must, Skipped)}}, []string{"RES-01"}, NotCertified, "RES-01"},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := test.report
			Judge(&r, test.required)
			if r.Verdict != test.want {
				t.Errorf("verdict %q, want %q; reasons %q", r.Verdict, test.want, r.Reasons)
			}
			if all := strings.Join(r.Reasons, "\n"); test.reason == "" && all != "" || !strings.Contains(all, test.reason) {
				t.Errorf("reasons %q, want %q", r.Reasons, test.reason)
			}
			if r.Verdict != Certified && len(r.Reasons) == 0 {
				t.Error("not certified, and no reason why")
			}
			for _, reason := range r.Reasons {
				if !strings.HasSuffix(reason, ".") || strings.Contains(reason, "\n") {
					t.Errorf("reason %q is no sentence in one line", reason)
				}
			}
		})
	}
}

func TestJudgeListsTheMostSeriousReasonFirst(t *testing.T) {
	r := sampleReport()
	r.Broken = "the control plane is gone"
	Judge(r, []string{"RES-03"})
	var heads []string
	for _, reason := range r.Reasons {
		heads = append(heads, strings.Fields(reason)[0])
	}
	if got, want := strings.Join(heads, " "), "The RES-05 ISO-02 The OPS-08"; got != want {
		t.Errorf("reasons begin with %q, want %q: %q", got, want, r.Reasons)
	}
}

func TestJudgeIsIdempotent(t *testing.T) {
	r := sampleReport()
	Judge(r, []string{"RES-03", "ACT-01", "RES-03"})
	first := strings.Join(r.Reasons, "\n")
	Judge(r, r.Required)
	if again := strings.Join(r.Reasons, "\n"); again != first {
		t.Errorf("second evaluation: %q, want %q", again, first)
	}
}

func TestExitCode(t *testing.T) {
	for verdict, want := range map[Verdict]int{Certified: 0, NotCertified: 1, VerdictInconclusive: 2, Infrastructure: 3, "": 2, "passed": 2} {
		if got := ExitCode(verdict); got != want {
			t.Errorf("%q exits %d, want %d", verdict, got, want)
		}
	}
}
