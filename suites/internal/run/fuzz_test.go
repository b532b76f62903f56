package run

import (
	"strings"
	"testing"
)

func FuzzBudgets(f *testing.F) {
	f.Add("RES-01: 8s, median 2s, election 6s\nres-02: 7 s\n")
	f.Add("RES-01: 4s, median 3s\nRES-05: 8s\n")
	f.Add("RES-01: 4s, median \nRES-02: -1s\n")
	f.Add("RES-01: 9223372036854775807ns\nRES-02: 1e9h\n")
	f.Add("RES-01: &a 4s\nRES-02: *a\n")
	f.Add(strings.Repeat("[", 100))
	f.Fuzz(func(t *testing.T, text string) {
		var budgets Budgets
		_, _, err := budgetsFormat(Budgets{"RES-01": {}, "RES-02": {}, "RES-05": {}}, &budgets).Parse("budgets.yaml", []byte(text))
		if err != nil {
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("error %q, want one line", err)
			}
			return
		}
		for id, b := range budgets {
			if !checkID.MatchString(id) || b.P95 <= 0 || b.Median < 0 {
				t.Errorf("%q has the budget %+v", id, b)
			}
		}
	})
}
