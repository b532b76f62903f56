package run

import (
	"cmp"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// advise attaches to each failed result the remediation of its check, if the check has one. A blocked check gets
// the remediation of its cause, because its own headline would describe a problem that the run did not observe.
func advise(results []report.Check, checks []conformance.Check) {
	remediations := map[string]conformance.Remediation{}
	for _, c := range checks {
		remediations[c.ID] = c.Remediation
	}
	for i, result := range results {
		if result.Status != report.Failed {
			continue
		}
		cause := cmp.Or(result.BlockedBy, result.ID)
		if r := remediations[cause]; result.Advice == nil && r != (conformance.Remediation{}) {
			results[i].Advice = &report.Advice{Rank: int(r.Risk), Problem: r.Problem, Cost: r.Impact, Mend: r.Fix, Change: r.Example}
		}
		for j, f := range result.Findings {
			result.Findings[j].Advice = withDefaults(f.Advice, results[i].Advice)
		}
	}
}

// withDefaults fills in what the advice of a cause lacks from that of its check. The check's impact belongs to its
// headline, and its example to its fix.
func withDefaults(own, ofCheck *report.Advice) *report.Advice {
	if own == nil || ofCheck == nil {
		return cmp.Or(own, ofCheck)
	}
	advice := *own
	advice.Rank = cmp.Or(own.Rank, ofCheck.Rank)
	if own.Problem == "" {
		advice.Problem, advice.Cost = ofCheck.Problem, ofCheck.Cost
	}
	if own.Mend == "" {
		advice.Mend, advice.Change = ofCheck.Mend, ofCheck.Change
	}
	return &advice
}
