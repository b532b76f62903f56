package upgrade

import (
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/maintenance"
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
	warning := r.Maintenance().Warning
	if warning == "" {
		return nil
	}
	c := Change{ID: maintenance.CheckID, Title: "the maintenance of the new version is known"}.check(report.Passed, "")
	c.Warnings = []string{warning}
	c.WarningDetails = []report.Warning{{
		Check: c.ID, Text: warning, Advice: &report.Advice{Problem: "version " + r.To + " no longer gets security fixes"},
	}}
	return []report.Check{c}
}
