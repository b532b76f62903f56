package report

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestPromisesAreShownWithTheirOwnEvidence(t *testing.T) {
	const markup = "pod <b>vault-0</b> stayed sealed"
	violated := Promise{Name: Reunseal, Status: Violated, Text: markup, Violations: []Violation{
		{Check: "REH-06", Cause: "stays-sealed", Observed: []string{markup}},
	}}
	accepted := []Acceptance{{Check: "REH-06", Cause: "stays-sealed", Reason: "slow", Owner: "sre", Until: "2999-01-01"}}
	for _, c := range []struct {
		report     Report
		mark, want string
	}{
		{Report{Promises: []Promise{{Name: Routing, Status: Held, Text: "followed", OutOfReach: []string{"1 failover"}}}},
			"✓", "held: followed; out of reach: 1 failover"},
		{Report{Promises: []Promise{{Name: Routing, Status: Held, Text: "followed"}}, Checks: []Check{{ID: "ACT-04", Status: Failed}}},
			"✓", "held: followed"},
		{Report{Promises: []Promise{{Name: Custody, Status: NotVerified, Text: "no log"}}}, "?", "not verified: no log"},
		{Report{Promises: []Promise{violated}}, "✕", "violated: " + markup},
		{Report{Promises: []Promise{violated}, Accepted: accepted}, "✕", markup + " (accepted)"},
	} {
		c.report.Faults = []Fault{{ID: "RES-01#1"}}
		if got := promiseViews(&c.report)[0].Mark(); got != c.mark {
			t.Errorf("%s: the mark is %s, want %s", c.want, got, c.mark)
		}
		if summary := verboseSummaryOf(t, &c.report); !strings.Contains(summary, c.want) {
			t.Errorf("the summary lacks %q:\n%s", c.want, summary)
		}
		if !strings.Contains(text(parsed(t, &c.report, nil)), c.want) {
			t.Errorf("the page lacks %q", c.want)
		}
	}
}

func TestDeniedRequestsStayOutOfTheCustodyLine(t *testing.T) {
	const denied = `Secrets: secrets is forbidden: User "sre" cannot list resource "secrets" in API group "" at the cluster scope`
	g, r := gomega.NewWithT(t), runWithCustody(Held)
	r.Promises[2].OutOfReach = slices.Repeat([]string{denied}, 7)
	Judge(r, nil)
	g.Expect(summaryOf(t, r)).To(gomega.ContainSubstring("  ✓ custody    held: no log; out of reach: 7 items\n"))
	g.Expect(summaryOf(t, r)).NotTo(gomega.ContainSubstring("forbidden"))
	g.Expect(verboseSummaryOf(t, r)).To(gomega.ContainSubstring("- " + denied + "\n"))
	g.Expect(collapsed(t, parsed(t, r, nil), "li", denied)).To(gomega.BeTrue())
}

func TestAViolationFailsOnlyItsCategory(t *testing.T) {
	r := &Report{
		Chosen: []string{"RES-01", "ISO-01"},
		Checks: []Check{{ID: "RES-01", Status: Passed}, {ID: "ISO-01", Status: Passed}},
		Promises: []Promise{{Name: Routing, Status: Violated, Violations: []Violation{
			{Check: "ACT-04", Cause: "wrong-pod", Observed: []string{"a standby"}},
		}}},
	}
	Judge(r, r.Chosen)
	var failed []Category
	for _, c := range r.Categories {
		if c.Result == CategoryFailed {
			failed = append(failed, c.Category)
		}
	}
	if !slices.Equal(failed, []Category{Resilience}) {
		t.Errorf("the failed categories are %q, want only %s", failed, Resilience)
	}
}

// runWithCustody returns a passing run with one fault, in which the other three promises held.
func runWithCustody(status PromiseStatus) *Report {
	return &Report{
		Profile: "quick", Checks: []Check{{ID: "RES-01", Status: Passed}}, Faults: []Fault{{ID: "RES-01#1", Witness: "gone"}},
		Promises: []Promise{
			{Name: Routing, Status: Held}, {Name: Reunseal, Status: Held},
			{Name: Custody, Status: status, Text: "no log"}, {Name: Writes, Status: Held},
		},
	}
}

func TestTheVerdictStatesItsScope(t *testing.T) {
	smoke := runWithCustody(NotVerified)
	smoke.Profile, smoke.Faults = "smoke", nil
	for want, r := range map[string]*Report{
		"4 of 4 promises verified":                       runWithCustody(Held),
		"3 of 4 promises verified; custody not verified": runWithCustody(NotVerified),
		"3 of 4 promises verified; custody violated":     runWithCustody(Violated),
		"profile smoke injected no fault":                smoke,
	} {
		Judge(r, nil)
		var history bytes.Buffer
		testutil.Must(t, render(&history, "history.gohtml", historyOf("", []*Report{r}, nil, r.Ended)))
		g := gomega.NewWithT(t)
		g.Expect(summaryOf(t, r)).To(gomega.ContainSubstring("  CERTIFIED (" + want + ")\n"))
		g.Expect(text(parsed(t, r, nil))).To(gomega.MatchRegexp(`Certified\s+` + want))
		g.Expect(history.String()).To(gomega.ContainSubstring(`title="Certified (` + want + `)"`))
		g.Expect(history.String()).To(gomega.ContainSubstring(">" + want + "<"))
	}
	gomega.NewWithT(t).Expect(smoke.Scope()).To(gomega.Equal("3 of 4 promises verified; profile smoke injected no fault"))
	if got := new(Report).WithScope("certified"); got != "certified" {
		t.Errorf("a report without promises has the verdict %q", got)
	}
}

func TestAnUntestedUnsealerCertifiesNothing(t *testing.T) {
	for _, chosen := range [][]string{nil, {"RES-01"}} {
		g, r := gomega.NewWithT(t), runWithCustody(Held)
		r.Chosen, r.Substitutions = chosen, []Substitution{{Change: "it cannot run", ReplacesUnsealer: true}}
		r.Faults = nil
		Judge(r, nil)
		g.Expect(ExitCode(r.Verdict)).To(gomega.BeZero(), "without faults, no unsealer is needed")

		r.Faults = runWithCustody(Held).Faults
		Judge(r, nil)
		g.Expect(r.Verdict).To(gomega.Equal(VerdictInconclusive))
		g.Expect(r.Reasons).To(gomega.ContainElement(gomega.MatchRegexp("not tested: it cannot run.*--unseal")))
	}
}

func TestRequirePromises(t *testing.T) {
	for _, c := range []struct {
		custody  PromiseStatus
		required bool
		chosen   []string
		check    Status
		want     Verdict
	}{
		{NotVerified, false, nil, Passed, Certified},
		{NotVerified, true, nil, Passed, VerdictInconclusive},
		{NotVerified, true, []string{"RES-01"}, Passed, VerdictInconclusive},
		{NotVerified, true, nil, Failed, NotCertified},
		{Held, true, nil, Passed, Certified},
	} {
		r := runWithCustody(c.custody)
		r.RequirePromises, r.Chosen, r.Checks[0].Status = c.required, c.chosen, c.check
		Judge(r, nil)
		if r.Verdict != c.want {
			t.Errorf("%+v: the verdict is %s", c, r.Verdict)
		}
		explained := strings.Contains(summaryOf(t, r), "The custody promise is required, but was not verified: no log.")
		if explained != (c.want != Certified) {
			t.Errorf("%+v: the reasons are %q", c, r.Reasons)
		}
	}
}
