package promisecheck

import (
	"maps"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The titles of findings whose fix depends on the record.
const (
	outOfMemoryTitle = "A restarted Vault runs out of memory before it is unsealed"
	restartsTitle    = "Vault restarts before it is unsealed"
	secondVaultTitle = "A pod was initialized as a second Vault"
)

func probeRestartsTitle(probe string) string {
	return "The " + probe + " restarts Vault before it is unsealed"
}

// TitledFindings returns the findings that the promises report for a check under a title of their own. Each has only
// a Cause and an Advice, whose fix is empty if it depends on the record. [RoutingLost] is not among them.
func TitledFindings(check string) (all []report.Finding) {
	add := func(cause, fix string, titles ...string) {
		for _, title := range titles {
			if title != "" {
				all = append(all, report.Finding{Cause: cause, Advice: &report.Advice{Problem: title, Fix: fix}})
			}
		}
	}
	switch check {
	case "REH-06":
		for _, f := range []report.Finding{failsToStart, returnsEmpty} {
			add(f.Cause, f.Advice.Fix, f.Advice.Problem)
		}
		add(staysSealed.Cause, "", probeRestartsTitle(timeline.LivenessProbe), probeRestartsTitle(timeline.StartupProbe),
			outOfMemoryTitle, restartsTitle)
	case "RES-10":
		add(report.OtherCause, "", secondVaultTitle)
	}
	for _, medium := range slices.Sorted(maps.Keys(leakCauses)) {
		leak := leakCauses[medium]
		if leak.check == check {
			add(leak.current.ID, leak.fix, leak.atRest, leak.duringFaults)
		}
	}
	return all
}
