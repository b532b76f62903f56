package expect

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// VerdictOfSelection returns the verdict of a run in which no check fails, and that names each check with --run-checks.
// It is inconclusive if one of them is not applicable.
func VerdictOfSelection(got *report.Report) report.Verdict {
	if slices.ContainsFunc(got.Checks, func(c report.Check) bool { return c.Inapplicable && slices.Contains(got.Chosen, c.ID) }) {
		return report.VerdictInconclusive
	}
	return report.VerdictPassed
}
