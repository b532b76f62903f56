package run

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// withBudgets replaces the catalog with checks that declare budgets, and TLS-04, which has none.
func withBudgets(t *testing.T) {
	const s = time.Second
	checks := checksNamed("TLS-04")
	for budget, ids := range map[conformance.Budget]string{
		{P95: 8 * s, Median: 2 * s, Election: 6 * s}: "RES-01 RES-03",
		{P95: 7 * s, Election: 6 * s}:                "RES-02",
		{P95: 8 * s, Election: 6 * s}:                "RES-05",
		{P95: 20 * s, Election: 6 * s, Unseal: true}: "RES-08",
		{P95: s}: "ACT-07",
	} {
		for _, check := range checksNamed(strings.Fields(ids)...) {
			check.Budget = budget
			checks = append(checks, check)
		}
	}
	withCatalogue(t, checks...)
}

func TestBudgetsFile(t *testing.T) {
	withBudgets(t)
	usual := conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second}
	for text, c := range map[string]struct {
		id      string
		want    conformance.Budget
		message string
	}{
		"RES-01: 8s,median 2s":                {"RES-01", usual, ""},
		"res-01: 8 s, Median 2 s":             {"RES-01", usual, ""},
		"RES-01: 8 seconds, median: 2 sec":    {"RES-01", usual, ""},
		"RES-01: 1min":                        {"RES-01", conformance.Budget{P95: time.Minute}, ""},
		"# RES-01: 8s\n":                      {"RES-01", conformance.Budget{}, "the file is empty, so the built-in budgets apply"},
		"RES-01: 8s median 2s":                {"RES-01", usual, ""},
		"RES-02: 1s\n---\nRES-01: 1m 30s":     {"RES-01", conformance.Budget{P95: 90 * time.Second}, ""},
		"RES-02: 1s\nTLS-04: 8s":              {message: "line 2: TLS-04 injects no fault"},
		"RES-01: 2s, median 8s":               {message: "line 1: the median of RES-01 (8s) exceeds"},
		"RES-02: 1s\n---\nRSE-01: 2s":         {message: `line 3: unknown check "RSE-01"`},
		"RES-02: 1s\n---\nRES-01 2s":          {message: "line 3: the file must be a mapping"},
		"RES-01: 8s, election 6s":             {"RES-01", conformance.Budget{P95: 8 * time.Second, Election: 6 * time.Second}, "line 1: election has no effect"},
		"RES-02: 1s\nRES-01: 8":               {message: `line 2: invalid budget for RES-01: "8" is not a positive duration with a unit`},
		"RES-01: 1 5s":                        {message: `"8s, median 2s"`},
		"RES-01: 1,5s":                        {message: `"1.5s"`},
		"RES-01: 1s\nres-01: 2s":              {message: "line 2: RES-01 is set twice"},
		"RES-01: 1s\nRSE-01: 2s":              {message: `line 2: unknown check "RSE-01"`},
		"RES-01:\n  p95: 8s\n  median: 2s\n ": {message: "line 2: RES-01 must be a string"},
	} {
		var own Budgets
		_, messages, err := budgetsFormat(builtInBudgets(), &own).Parse("budgets.yaml", []byte(text))
		if err != nil {
			messages = append(messages, err.Error())
		}
		all := strings.Join(messages, "\n")
		if (err != nil) != (c.id == "") || own[c.id] != c.want {
			t.Errorf("%q: got %+v (%v), want %+v", text, own, err, c.want)
		}
		if (all == "") != (c.message == "") || !strings.Contains(all, c.message) {
			t.Errorf("%q: got message %q, want %q", text, all, c.message)
		}
	}
}
