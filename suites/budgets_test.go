package suites

import (
	"fmt"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// A changed budget changes the verdict of a scheduled run, so it must be deliberate.
func TestReleasedBudgets(t *testing.T) {
	loaded, err := run.LoadBudgets("")
	if err != nil {
		t.Fatal(err)
	}
	const file = "testdata/budgets.txt"
	golden, released := readGolden(t, file), releasedChecks(t)
	for _, c := range conformance.Checks() {
		var got string
		if c.Budget != (conformance.Budget{}) {
			got = fmt.Sprintf("p95 %s, median %s, election %s", c.Budget.P95, c.Budget.Median, c.Budget.Election)
		}
		if slices.Contains(released, c.ID) && got != golden[c.ID] {
			t.Errorf("%s declares the budget %q, but %s has %q", c.ID, got, file, golden[c.ID])
		}
		if loaded[c.ID] != c.Budget {
			t.Errorf("LoadBudgets returns %+v for %s, which declares %+v", loaded[c.ID], c.ID, c.Budget)
		}
		delete(golden, c.ID)
	}
	for id := range golden {
		t.Errorf("%s has a budget for %s, which is not a check", file, id)
	}
}
