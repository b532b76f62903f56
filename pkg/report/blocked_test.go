package report

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// plaintextRun is a run on a Vault without TLS, with acceptances for the given checks.
func plaintextRun(accept ...string) *Report {
	advice := &Advice{Problem: "Vault speaks plain HTTP", Rank: 1}
	r := &Report{Ended: lastDay, Checks: []Check{check("ACT-01", Must, Passed), failing("TLS-05", Must, "vault-0 answered in clear", advice)}}
	for id, level := range map[string]string{"TLS-06": Must, "TLS-07": Must, "TLS-08": Must, "TLS-12": Should} {
		r.Checks = append(r.Checks, failing(id, level, "no TLS for "+id, advice).WithCause(BlockedError{By: "TLS-05"}))
	}
	for _, id := range accept {
		r.Accepted = append(r.Accepted, Acceptance{Check: id, Reason: "planned", Owner: "jane", Until: "2027-03-31"})
	}
	return r
}

// choose narrows a run as -run-checks does, and returns what the profile requires.
func choose(r *Report, ids ...string) (required []string) {
	r.Chosen = ids
	for i, c := range r.Checks {
		required = append(required, c.ID)
		if !slices.Contains(ids, c.ID) {
			r.Checks[i] = Check{ID: c.ID, Area: c.Area, Level: c.Level, Status: Skipped, Reason: "left out"}
		}
	}
	return required
}

func summaryOf(t *testing.T, r *Report) string {
	t.Helper()
	var b bytes.Buffer
	if err := Summary(&b, r); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func verboseSummaryOf(t *testing.T, r *Report) string {
	t.Helper()
	var b bytes.Buffer
	if err := VerboseSummary(&b, r); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestWithCause(t *testing.T) {
	for _, c := range []struct {
		status Status
		err    error
		want   Status
		by     string
	}{
		{Failed, errors.New("other"), Failed, ""},
		{Failed, fmt.Errorf("wrapped: %w", BlockedError{By: "TLS-05"}), Failed, "TLS-05"},
		{Failed, BlockedError{By: "REH-01", NotRun: true}, Skipped, "REH-01"},
		{Inconclusive, BlockedError{By: "TLS-05"}, Inconclusive, ""},
		{Failed, BlockedError{By: "OWN-01"}, Failed, ""},
	} {
		if got := check("OWN-01", Must, c.status).WithCause(c.err); got.Status != c.want || got.BlockedBy != c.by {
			t.Errorf("%s with %#v is %s, blocked by %q; want %s and %q", c.status, c.err, got.Status, got.BlockedBy, c.want, c.by)
		}
	}
}

func TestOneCauseIsOneFinding(t *testing.T) {
	r := plaintextRun()
	Judge(r, nil)
	if findings := findingsOf(r); len(findings) != 1 {
		t.Errorf("findings %+v, want one", findings)
	}
	summary := summaryOf(t, r)
	for _, want := range []string{"✕ TLS-05 failed: Vault speaks plain HTTP (blocks TLS-06, TLS-07, TLS-08 and TLS-12)\n", "1 of 6 passed, 1 failed, 4 blocked"} {
		if !strings.Contains(summary, want) {
			t.Errorf("the summary lacks %q:\n%s", want, summary)
		}
	}
	if junit := string(content(t, written(t, r, nil), JUnitFile)); strings.Count(junit, "<failure") != 1 {
		t.Errorf("want one failure in\n%s", junit)
	}
}

func TestVerdictWithBlockedChecks(t *testing.T) {
	for _, c := range []struct {
		name           string
		accept, chosen []string
		want           Verdict
	}{
		{"nothing is accepted", nil, nil, NotCertified},
		{"the cause is accepted", []string{"TLS-05"}, nil, Certified},
		{"all five are accepted", []string{"TLS-05", "TLS-06", "TLS-07", "TLS-08", "TLS-12"}, nil, Certified},
		{"all but the cause are accepted", []string{"TLS-06", "TLS-07", "TLS-08", "TLS-12"}, nil, NotCertified},
		{"the cause is not in the run", nil, []string{"ACT-01", "TLS-07"}, NotCertified},
		{"a chosen SHOULD without its cause", nil, []string{"ACT-01", "TLS-12"}, NotCertified},
		{"only the blocked check is accepted", []string{"TLS-07"}, []string{"ACT-01", "TLS-07"}, NotCertified},
		{"the cause is accepted and not in the run", []string{"TLS-05"}, []string{"ACT-01", "TLS-07"}, VerdictPassed},
	} {
		r := plaintextRun(c.accept...)
		var required []string
		if c.chosen != nil {
			required = choose(r, c.chosen...)
		}
		Judge(r, required)
		summary := summaryOf(t, r)
		if r.Verdict != c.want || strings.Contains(summary, "remove it from the accepted findings file") || strings.Count(summary, "plain HTTP") != 1 {
			t.Errorf("%s: want %s, the cause named once and no reminder:\n%s", c.name, c.want, summary)
		}
		if c.want == Certified && len(r.Outcomes().Accepted) != 1 {
			t.Errorf("%s: acceptances %v, want that of the cause once", c.name, r.Outcomes().Accepted)
		}
	}
}

func TestACauseThatPassedExcusesNothing(t *testing.T) {
	r := plaintextRun("TLS-05")
	r.Checks[1].Status = Passed
	if Judge(r, nil); r.Verdict != NotCertified || r.Checks[2].BlockedBy != "" {
		t.Errorf("verdict %s, blocked by %q", r.Verdict, r.Checks[2].BlockedBy)
	}
}

func TestAcceptingARehearsalDoesNotExcuseTheFaults(t *testing.T) {
	fault := check("RES-01", Must, Failed).WithCause(BlockedError{By: "REH-01", NotRun: true})
	r := &Report{Ended: lastDay, Checks: []Check{check("ACT-01", Must, Passed), check("REH-01", Must, Failed), fault}}
	for _, id := range []string{"REH-01", "RES-01"} {
		r.Accepted = append(r.Accepted, Acceptance{Check: id, Reason: "known", Owner: "jane", Until: "2027-03-31"})
	}
	if Judge(r, nil); r.Verdict != VerdictInconclusive || r.Categories[0].Result != CategoryInconclusive || r.Categories[0].Blocked != 1 {
		t.Errorf("verdict %s, resilience %+v; want both inconclusive", r.Verdict, r.Categories[0])
	}
}

// TLS-05 was accepted for one extra listener, and now TLS is off altogether.
func TestAnOldAcceptanceOfTheCauseHidesNoRegression(t *testing.T) {
	for want, accept := range map[Verdict][]string{NotCertified: {"TLS-05"}, Certified: {"TLS-05", "TLS-06"}} {
		r := plaintextRun(accept...)
		r.Baseline = &Baseline{RunID: "earlier", Failed: []string{"TLS-06"}}
		if Judge(r, nil); r.Verdict != want {
			t.Errorf("with %v accepted the verdict is %s, want %s", accept, r.Verdict, want)
		}
	}
}
