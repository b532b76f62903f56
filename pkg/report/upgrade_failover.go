package report

import (
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// FailoverFile is a copy of the page of the gate's run on kind, in the directory of the gate's report.
const FailoverFile = "failover.html"

// UpgradeFailover describes the gate's run of the new manifests on kind. The report has that run's checks, faults,
// promises and substitutions.
type UpgradeFailover struct {
	// RunID names the directory of that run, next to the gate's.
	RunID string `json:"runId"`
	// Kubernetes and VaultVersion are the versions that ran.
	Kubernetes   string `json:"kubernetes"`
	VaultVersion string `json:"vaultVersion"`
}

// failoverScope returns a text such as "3 faults injected on kind with Kubernetes v1.34.3".
func (r *Report) failoverScope() string {
	return english.Count(len(r.Faults), "fault") + " injected on kind with Kubernetes " + r.Upgrade.Failover.Kubernetes
}

// failoverTile shows the longest outage on kind. It requires a fault.
func (r *Report) failoverTile() tile {
	longest := longestOutage(r.Faults)
	t := tile{Name: "Longest outage on kind", Value: outageText(longest.outage())}
	t.Note = "with Vault " + r.Upgrade.Failover.VaultVersion
	if longest.OutageMS > 0 {
		t.Note = fmt.Sprintf("%s of %s, %s", longest.Kind, longest.Target, t.Note)
	}

	if longest.unjudged() {
		t.Note += "; the timing is unreliable"
	}
	return t
}

// failoverLines returns the promises that held on kind. The others are findings, or were not checked.
func (r *Report) failoverLines() (lines []string) {
	for _, p := range r.Promises {
		if p.Status == Held {
			lines = append(lines, sentence(Capitalized(p.Text)))
		}
	}
	return lines
}

// failoverFindings returns the failures on kind that no check reports, and the evidence that is missing.
func (r *Report) failoverFindings() (breaks []upgradeFinding, missing []string) {
	violated, missing := unreportedViolations(r)
	if len(violated) > 0 {
		breaks = append(breaks, upgradeFinding{ID: "promises", Problem: "Vault violated a promise on kind", Observed: violated})
	}
	lostWritesReported := slices.ContainsFunc(r.Promises, func(p Promise) bool { return p.Name == Writes && p.Status == Violated })
	if lost := lostWrites(r); len(lost) > 0 && !lostWritesReported {
		breaks = append(breaks, upgradeFinding{ID: string(Writes), Problem: "Vault lost acknowledged writes on kind", Observed: lost})
	}
	return breaks, append(missing, missingWitnesses(r)...)
}
