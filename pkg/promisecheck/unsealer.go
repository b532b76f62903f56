package promisecheck

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// SettingUnsealerDefect is the subject of a [timeline.Setting] for a proven defect of an unsealer whose work the run does
// itself. Value is the cause, and Detail describes the defect.
const SettingUnsealerDefect = "unsealer-defect"

// unsealerCheck is the check under which the defects of an unsealer are reported and accepted.
const unsealerCheck = "OPS-19"

// withUnsealerDefects violates re-unseal for the known defects that a run's faults do not trigger: its drains evict only
// Vault's pods, and --unseal replaces the unsealer. They are not part of [Reunseal], whose violations stop further faults.
func withUnsealerDefects(p report.Promise, events []timeline.Event) report.Promise {
	for _, e := range events {
		defect, found := unsealerDefect(e)
		known := func(v report.Violation) bool { return v.Identity() == defect.Identity() }
		if found && !slices.ContainsFunc(p.Violations, known) {
			p.Violations = append(p.Violations, report.Violation{Check: unsealerCheck, Finding: defect})
			p = conclude(p, "", "")
		}
	}
	return p
}

func unsealerDefect(e timeline.Event) (_ report.Finding, found bool) {
	switch {
	case e.Kind == timeline.Setting && e.Subject == timeline.SettingUnsealerNode:
		why := "nothing recreates it"
		if e.Value != "" {
			why = "nothing starts it on another node than " + e.Value
		}
		return report.Finding{
			Cause: "drain-removes-unsealer", Object: e.Detail,
			Observed: []string{"a drain or the loss of its node removes the unsealer (" + e.Detail + "), and " + why +
				", so restarted pods then stay sealed"},
			Advice: &report.Advice{
				Rank: 2, Problem: "The unsealer does not survive a drain of its node",
				Fix: "Run the unsealer as a Deployment that can move to another node, or as a sidecar of Vault.",
			},
		}, true
	case e.Kind == timeline.Setting && e.Subject == SettingUnsealerDefect:
		return report.Finding{Cause: e.Value, Observed: []string{e.Detail}}, true
	}
	return report.Finding{}, false
}
