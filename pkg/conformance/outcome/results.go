package outcome

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// AsFarAsKnown qualifies the title of a passed check.
	AsFarAsKnown = ", as far as the run could test"
	// NotEvaluated is the format of an audit's warning about a part that it cannot read.
	NotEvaluated = "not fully evaluated by this read-only run: %v"
)

// AddWarning adds a warning to a result, unless the result already has it.
func AddWarning(result *report.Check, w report.Warning) {
	if !slices.Contains(result.Warnings, w.Text) {
		w.Check = result.ID
		result.Warnings = append(result.Warnings, w.Text)
		result.WarningDetails = append(result.WarningDetails, w)
	}
}

// SameCause reports whether one acceptance covers both findings.
func SameCause(a, b report.Finding) bool {
	return a.Cause == b.Cause && a.Object == b.Object && a.Detail == b.Detail
}
