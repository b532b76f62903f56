package trial

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

func TestAnOutageWithoutABudgetOnlyHasToEnd(t *testing.T) {
	start := time.Now()
	long := []Result{{Outage: probe.Window{Start: start, End: start.Add(time.Minute), Failed: 1}}}
	if err := Measured(&conformance.Case{}, long); err != nil {
		t.Errorf("without a budget: %v", err)
	}
	if err := Measured(&conformance.Case{Budget: time.Second}, long); !conformance.IsFailure(err) {
		t.Errorf("with a budget of 1 s: %v, want a failure", err)
	}
	long[0].Outage.Open = true
	if err := Measured(&conformance.Case{}, long); !conformance.IsFailure(err) {
		t.Errorf("clients are still failing: %v, want a failure", err)
	}
}
