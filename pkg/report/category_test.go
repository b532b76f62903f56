package report

import (
	"reflect"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestCategoryOfACheck(t *testing.T) {
	for _, c := range []struct {
		id, area string
		want     Category
	}{
		{"REH-01", "rehearsal", Resilience}, {"OPS-19", "ops", Resilience}, {"OPS-09", "ops", Operations}, {"OPS-02", "ops", Hardening},
		{"BOOT-13", "bootstrap", Hardening}, {"OWN-01", "resilience", Resilience}, {"OWN-02", "Security", Hardening}, {"OWN-03", "billing", Operations},
	} {
		if got := (Check{ID: c.id, Area: c.area}).Category(); got != c.want {
			t.Errorf("%s of area %s is %s, want %s", c.id, c.area, got, c.want)
		}
	}
}

func TestCategoriesAreEvaluatedSeparately(t *testing.T) {
	res, tls, ops := check("RES-01", Must, Passed), check("TLS-05", Must, Passed), check("OPS-09", Must, Passed)
	all := []Check{res, tls, ops}
	noTLS := check("TLS-05", Must, Failed)
	for _, c := range []struct {
		name     string
		report   Report
		required []string
		want     string
	}{
		{"a hardening gap", Report{Checks: []Check{res, noTLS}}, nil, "passed failed not-checked"},
		{"an accepted gap", Report{Ended: lastDay, Checks: []Check{res, noTLS}, Accepted: plaintextRun("TLS-05").Accepted}, nil, "passed passed not-checked"},
		{"an optional failure", Report{Checks: []Check{res, ops, check("OPS-07", Should, Failed)}}, nil, "passed not-checked passed"},
		{"a skipped MUST", Report{Checks: []Check{check("RES-01", Must, Skipped), tls}}, nil, "inconclusive passed not-checked"},
		{"a missing check", Report{Checks: []Check{res}}, []string{"TLS-05"}, "passed inconclusive not-checked"},
		{"nothing applicable", Report{Checks: []Check{res, inapplicableCheck(Skipped)}}, nil, "passed not-checked not-checked"},
		{"chosen checks", Report{Checks: []Check{res, check("TLS-05", Must, Skipped)}, Chosen: []string{"RES-01"}}, []string{"RES-01", "TLS-05"}, "passed not-checked not-checked"},
		{"a lost write", Report{Checks: all, Faults: []Fault{{Check: "TLS-05", Witness: "seen", AckedWritesLost: 1}}}, nil, "failed passed passed"},
		{"no witness", Report{Checks: all, Faults: []Fault{{Check: "RES-01"}}}, nil, "inconclusive passed passed"},
		{"a regression", Report{Checks: all, Baseline: &Baseline{Times: []Timing{{Check: "RES-01", Outcome: Slower}}}}, nil, "failed passed passed"},
		{"an interruption", Report{Checks: []Check{res, noTLS}, Interrupted: "Ctrl-C"}, nil, "inconclusive failed not-checked"},
		{"a broken cluster", Report{Checks: []Check{res, noTLS}, Broken: "no API server"}, nil, "inconclusive inconclusive not-checked"},
	} {
		Judge(&c.report, c.required)
		var got []string
		for _, category := range c.report.Categories {
			got = append(got, string(category.Result))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

func TestCategoryCounts(t *testing.T) {
	r := plaintextRun("ISO-01")
	r.Checks = append(r.Checks, check("ISO-01", Must, Failed), check("ISO-02", Must, Passed), check("ISO-03", Should, Failed),
		check("ISO-04", Must, Skipped), check("ISO-05", Must, Inconclusive), inapplicableCheck(Skipped))
	Judge(r, nil)
	got := r.Categories[1]
	got.Checks = nil
	want := CategoryResult{Category: Hardening, Result: CategoryFailed, Passed: 1, Failed: 1, Accepted: 1, Warnings: 1, Blocked: 4, Inconclusive: 1, Skipped: 1, NotApplicable: 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestAReportWithoutCategoriesGetsThem(t *testing.T) {
	r := plaintextRun()
	Judge(r, nil)
	r.Categories = nil
	stored, err := Load(written(t, r, nil))
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(stored.Categories).To(HaveExactElements(
		And(HaveField("Result", CategoryPassed), HaveField("Passed", 1)),
		And(HaveField("Result", CategoryFailed), HaveField("Failed", 1), HaveField("Blocked", 4)),
		HaveField("Result", CategoryNotChecked)))
}
