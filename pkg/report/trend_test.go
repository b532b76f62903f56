package report

import (
	"bytes"
	"strings"
	"testing"
)

func TestSlowdownOnlyWarnsUnlessEnforced(t *testing.T) {
	const want = "The median outage of RES-02 (<b>kill</b>) is 3 s in this run, up from 2 s in 10 earlier runs."
	for enforced, verdict := range map[bool]Verdict{false: Certified, true: NotCertified} {
		r := sampleNight(0)
		r.Trend = &Trend{Enforced: enforced, Slowdowns: []Slowdown{
			{Check: "RES-02", Kind: "<b>kill</b>", ThenMS: 2000, NowMS: 3000, Runs: 1, ReferenceRuns: 10},
		}}
		Judge(r, nil)
		if r.Verdict != verdict {
			t.Errorf("enforced %t: got %s, want %s", enforced, r.Verdict, verdict)
		}
		for _, c := range r.Categories {
			if failed := c.Result == CategoryFailed; failed != (enforced && c.Category == Resilience) {
				t.Errorf("enforced %t: got %+v", enforced, c)
			}
		}
		if banner := text(elements(parsed(t, r, nil), "section")[0]); strings.Count(banner, want) != 1 {
			t.Errorf("enforced %t: want the slowdown once in the verdict box:\n%s", enforced, banner)
		}
		var summary bytes.Buffer
		if err := Summary(&summary, r); err != nil {
			t.Fatal(err)
		}
		if strings.Count(strings.Join(strings.Fields(summary.String()), " "), want) != 1 {
			t.Errorf("enforced %t: want the slowdown once in the summary:\n%s", enforced, &summary)
		}
	}
}
