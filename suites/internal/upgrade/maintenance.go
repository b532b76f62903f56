package upgrade

import (
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// Maintenance returns what lint and the audit would report about the security fixes of the new version.
func (r *Result) Maintenance() maintenance.Advice {
	traits := target.Traits{Product: r.ToProduct, Version: r.To}
	if target.IsEnterprise(r.From) { // To omits the edition
		traits.Version += "+ent"
	}
	return maintenance.Of(traits, r.Ended)
}

// maintenanceChecks returns a check with a warning if the new version no longer gets security fixes.
func (r *Result) maintenanceChecks() []report.Check {
	advice := &report.Advice{Problem: "version " + r.To + " no longer gets security fixes"}
	return warningChecks(Change{ID: maintenance.CheckID, Title: "the maintenance of the new version is known"},
		report.Warning{Text: r.Maintenance().Warning, Advice: advice})
}

// ElectionChecks returns a check with the warning of [nextstart.ElectionWarning], if there is one.
func ElectionChecks(warning string) []report.Check {
	cause := nextstart.SlowElection
	advice := &report.Advice{Rank: int(cause.Risk), Problem: cause.Problem, Fix: cause.Fix}
	return warningChecks(Change{ID: nextstart.ElectionCheckID, Title: "Raft's election timers are known"},
		report.Warning{Text: warning, Cause: cause.ID, Advice: advice})
}

// warningChecks returns a passed check that carries a warning of lint and the audit, or nil if it has no text.
func warningChecks(subject Change, w report.Warning) []report.Check {
	if w.Text == "" {
		return nil
	}
	w.Check = subject.ID
	c := subject.check(report.Passed, "")
	c.Warnings, c.WarningDetails = []string{w.Text}, []report.Warning{w}
	return []report.Check{c}
}
