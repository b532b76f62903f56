package report

import (
	"strings"
	"testing"
)

func TestPromisesClaimOnlyWhatWasVerified(t *testing.T) {
	with := func(c Check) func(*Report) {
		return func(r *Report) { r.Checks = append([]Check{c}, r.Checks...) }
	}
	for want, change := range map[string]func(*Report){
		"✓✓✓✓ none of 12 acknowledged writes was lost": func(*Report) {},
		"✕✓✓✓ ACT-04 failed":                           with(Check{ID: "ACT-04", Status: Failed}),
		"?✓✓✓ ACT-02 failed":                           with(Check{ID: "ACT-02", Status: Failed}),
		"?✓✓✓ no failover was recorded":                with(Check{ID: "ACT-04", Status: Passed}),
		"–✓✓✓ ACT-04 does not apply":                   with(Check{ID: "ACT-04", Status: Skipped, Inapplicable: true}),
		"–✓✓✓ ACT-04 did not run":                      func(r *Report) { r.Checks = r.Checks[1:] },
		"✓✕✓✓ REH-05 failed":                           with(Check{ID: "REH-05", Status: Failed}),
		"✓?✓✓ this run unsealed them":                  func(r *Report) { r.Conditions = []string{"The run had the keys (--unseal)."} },
		"✓✓–✓ OPS-08 did not run":                      with(Check{ID: "OPS-08", Status: Skipped}),
		"✓✓?✓ ISO-11 passed with a warning":            with(Check{ID: "ISO-11", Status: Passed, Warnings: []string{"a Secret has a key"}}),
		"✓✓?✓ ISO-11 was not fully evaluated":          with(Check{ID: "ISO-11", Status: Passed, Coverage: []Coverage{{}}}),
		"✓✓?✓ OPS-08 was not fully evaluated":          func(r *Report) { r.Remarks = []string{"OPS-08 was not fully evaluated during"} },
		"✓✓✓? RES-10 was inconclusive":                 with(Check{ID: "RES-10", Status: Inconclusive}),
		"✓✓✓? no fault was injected":                   func(r *Report) { r.Faults = nil },
		"✓✓✓✕ Vault lost writes":                       func(r *Report) { r.Faults[0].AckedWritesLost = 1 },
		"???? did not finish":                          func(r *Report) { r.Interrupted = "Ctrl-C" },
		"???? evidence":                                func(r *Report) { r.Gaps = []string{"the images changed"} },
		"???? incomplete":                              func(r *Report) { r.Faults[0].Witness = "" },
		" ":                                            func(r *Report) { r.Checks = nil },
		"✓✓?✓ which is accepted": func(r *Report) {
			with(Check{ID: "OPS-08", Status: Failed})(r)
			r.Accepted = []Acceptance{{Check: "OPS-08", Reason: "debugging", Owner: "sre", Until: "2999-01-01"}}
		},
	} {
		r := &Report{Faults: []Fault{{Witness: "exit code 137"}}}
		for id := range strings.FieldsSeq("ACT-04 REH-01 ISO-11 OPS-08 RES-10") {
			counts := map[string]float64{"failovers_total": 3, "lost_writes_judged_total": 12}
			r.Checks = append(r.Checks, Check{ID: id, Status: Passed, Measurements: counts})
		}
		change(r)
		got := ""
		for _, v := range promiseViews(r) {
			got += v.Mark()
		}
		wantMarks, phrase, _ := strings.Cut(want, " ")
		if summary := summaryOf(t, r); got != wantMarks || !strings.Contains(summary, phrase) {
			t.Errorf("want %q:\n%s", want, summary)
		}
		if !strings.Contains(text(parsed(t, r, nil)), phrase) {
			t.Errorf("the page lacks %q", phrase)
		}
	}
}
