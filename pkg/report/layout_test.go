package report

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"
)

// reportWithEverySection has findings, faults, a warning, expiries and two checks that do not apply.
func reportWithEverySection() *Report {
	r := sampleReport()
	r.Checks = append(r.Checks, reportWithWarnings().Checks[2],
		Check{ID: "OPS-30", Area: "ops", Level: Must, Status: Skipped, Inapplicable: true, Reason: "no operator syncs secrets"},
		Check{ID: "OPS-31", Area: "ops", Level: Must, Status: Skipped, Inapplicable: true, Reason: "there is no agent injector"})
	r.Checks[0].Omitted = []string{"a file on a CSI volume"}
	r.Remarks = []string{"OPS-36: the backup is external"}
	Judge(r, nil)
	return r
}

// collapsed reports whether the first element of that name and text is inside a closed details element.
func collapsed(t *testing.T, doc *html.Node, name, content string) bool {
	t.Helper()
	all := elements(doc, name)
	i := slices.IndexFunc(all, func(n *html.Node) bool { return strings.Contains(text(n), content) })
	if i < 0 {
		t.Fatalf("the page has no <%s> with %q", name, content)
	}
	shown := all[i]
	if name == "summary" { // it is visible whenever its details element is
		shown = shown.Parent
	}
	for parent := range shown.Ancestors() {
		if parent.Data == "details" && !slices.ContainsFunc(parent.Attr, func(a html.Attribute) bool { return a.Key == "open" }) {
			return true
		}
	}
	return false
}

func TestPageShowsFaultsAfterFindings(t *testing.T) {
	r := reportWithEverySection()
	sections := func() string {
		var ids []string
		for _, heading := range elements(parsed(t, r, nil), "h2") {
			ids = append(ids, strings.TrimSuffix(attribute(heading, "id"), "-title"))
		}
		return strings.Join(ids, " ")
	}
	if got, want := sections(), "findings untested faults axis expiry notes target checks"; got != want {
		t.Errorf("got the sections %q, want %q", got, want)
	}
	r.Faults = nil
	if got, want := sections(), "findings untested expiry notes target checks"; got != want {
		t.Errorf("without faults, got the sections %q, want %q", got, want)
	}
}

func TestPageCollapsesOnlyWhatNeedsNoAction(t *testing.T) {
	r := reportWithEverySection()
	doc := parsed(t, r, nil)
	if !collapsed(t, doc, "li", "there is no agent injector") {
		t.Error("the note on a check that does not apply is not collapsed")
	}
	if collapsed(t, doc, "li", "the backup is external") || collapsed(t, doc, "summary", "expires in 2 hours") || collapsed(t, doc, "th", "<b>ci</b>") {
		t.Error("a remark, a warning or an urgent end date is collapsed")
	}
	i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == "OPS-32" })
	r.Checks[i].Expiries = []Expiry{{Name: "renewed token"}, {Name: "next year", At: r.Ended.AddDate(1, 0, 0)}}
	if !collapsed(t, parsed(t, r, nil), "th", "renewed token") {
		t.Error("the end dates are not collapsed, although none is urgent")
	}
}

func TestSummaryShowsWarningsThenFaultsThenNotes(t *testing.T) {
	r := reportWithEverySection()
	inThisOrder(t, summaryOf(t, r), "expires in 2 hours", "pod-delete ×1", "process-kill ×1", "zone-partition ×1", "the backup is external")
	const inapplicable = "there is no agent injector"
	if strings.Contains(summaryOf(t, r), inapplicable) || !strings.Contains(verboseSummaryOf(t, r), inapplicable) {
		t.Error("only the verbose summary must list the checks that do not apply")
	}
}

func TestPageShowsOverloadAndDiscardedAttempts(t *testing.T) {
	r := sampleReport()
	r.Checks[0].Repeated = []string{"the machine was busy before the injection"}
	r.Faults = []Fault{
		{ID: "RES-01#1", Check: "RES-01", Overload: "contention in the only trial"},
		{ID: "RES-02#1", Check: "RES-02"},
		{ID: "RES-02#2", Check: "RES-02", Overload: "contention in one of two trials"},
	}
	Judge(r, nil)
	page := text(parsed(t, r, nil))
	for _, want := range []string{r.Checks[0].Repeated[0], r.Faults[0].Overload, r.Faults[2].Overload} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestPageShowsProblemsThenFaultsWithABudget(t *testing.T) {
	r := &Report{Checks: []Check{{ID: "TEN-08", Status: Failed}}, Faults: []Fault{
		{Check: "ACT-05"}, {Check: "ACT-06", BudgetMS: 9000}, {Check: "REH-01", BudgetMS: 1000, Standby: true},
		{Check: "RES-02", BudgetMS: 7000}, {Check: "RES-05", BudgetMS: 8000, OutageMS: 9000}, {Check: "TEN-08"},
	}}
	for i := range r.Faults {
		r.Faults[i].Witness = "exit code 137"
	}
	r.Faults = append(r.Faults, Fault{Check: "TLS-10"})
	Judge(r, nil)
	doc := parsed(t, r, nil)
	order := textsOf(elements(doc, "tbody"), func(n *html.Node) string { return text(elements(n, "span")[0]) })
	if want := []string{"RES-05", "TEN-08", "TLS-10", "RES-02", "ACT-06", "REH-01", "ACT-05"}; !slices.Equal(order, want) {
		t.Errorf("got the faults %q, want %q", order, want)
	}
	if !collapsed(t, doc, "p", "Witness") {
		t.Error("the witness is not collapsed")
	}
	if collapsed(t, doc, "b", "No witness") {
		t.Error("a missing witness is collapsed")
	}
}
