package routing

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestLowerBoundIsAnOverrun(t *testing.T) {
	fault := report.Fault{ID: "RES-05#1", Check: "RES-05", OutageMS: 29970, BudgetMS: 32000, LowerBound: true}
	if overruns([]report.Fault{fault}, target.Traits{}) == nil {
		t.Error("an outage that the undo ended met its budget")
	}
}
