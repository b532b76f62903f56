package conformance

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// A program that imports no suite has the same budgets as one that imports all of them.
func TestBudgetsOfChecksThatAreNotCompiledIn(t *testing.T) {
	own := good()
	own.ID, own.Budget = "OWN-01", Budget{P95: time.Minute}
	withCatalogue(t, own)
	golden, err := os.ReadFile("../../suites/testdata/budgets.txt")
	if err != nil {
		t.Fatal(err)
	}
	budgets := builtInBudgets()
	for id := range releasedBudgets() {
		b := budgets[id]
		if line := fmt.Sprintf("%s: p95 %s, median %s, election %s\n", id, b.P95, b.Median, b.Election); !strings.Contains(string(golden), line) {
			t.Errorf("the fallback %q differs from the budget of the check", line)
		}
	}
	if len(budgets) != 24 || budgets["OWN-01"] != own.Budget {
		t.Errorf("got %v, want the 23 released budgets and that of OWN-01", budgets)
	}
}

func TestBudgetsFile(t *testing.T) {
	withCatalogue(t, checksNamed("TLS-04")...)
	usual := Budget{P95: 8 * time.Second, Median: 2 * time.Second}
	for text, c := range map[string]struct {
		id      string
		want    Budget
		message string
	}{
		"RES-01: 8s,median 2s":                {"RES-01", usual, ""},
		"res-01: 8 s, Median 2 s":             {"RES-01", usual, ""},
		"RES-01: 8s median 2s":                {"RES-01", usual, ""},
		"RES-02: 1s\n---\nRES-01: 1m 30s":     {"RES-01", Budget{P95: 90 * time.Second}, ""},
		"RES-02: 1s\nTLS-04: 8s":              {"TLS-04", Budget{P95: 8 * time.Second}, "line 2: TLS-04 injects no fault"},
		"RES-01: 2s, median 8s":               {"RES-01", Budget{P95: 2 * time.Second, Median: 8 * time.Second}, "line 1: the median of RES-01 (8s) has no effect"},
		"RES-01: 8s, election 6s":             {"RES-01", Budget{P95: 8 * time.Second, Election: 6 * time.Second}, "line 1: election has no effect"},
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
