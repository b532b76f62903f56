package gate

import (
	"cmp"
	"errors"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

const manifestsArea = "manifests"

// addManifests adds what the change of the manifests introduces. It reports whether the cluster must be tested too.
func (g *gate) addManifests() bool {
	r, change := g.report, g.Manifests.Upgrade
	r.Upgrade.From, r.Upgrade.Changed = change.From, change.Changed
	if g.Check.To == "" && vaultversion.IsVersion(change.To) {
		g.Check.To, r.Upgrade.To = cmp.Or(change.Image, change.To), change.To
	}
	g.addLintFindings()
	for _, f := range change.ClientFindings {
		g.addLintFinding(f)
	}
	if len(change.Untested) > 0 {
		g.notChecked("the behavior of %s: the gate evaluates such an image only by its version", english.List(change.Untested))
	}
	if g.blocked() {
		g.notChecked("the running Vault, because the manifests already show that the change fails")
		return false
	}
	r.Checks = append(r.Checks, report.Check{
		ID: "manifests-change", Area: manifestsArea, Level: report.Must, Status: report.Passed,
		Assertion: "the change of the manifests introduces no error that is not accepted",
	})
	switch {
	case g.Rollout != nil:
		return true
	case g.Check.To == "" && len(change.Changed) == 0 && r.Upgrade.Kubernetes != "":
		r.Upgrade.To = change.To
		g.notChecked("the running Vault, because its image does not change")
		return false
	case g.Check.To == "":
		g.noResult(checkStep, errors.New("cannot determine whether Vault's version changes: "+
			"use a version as the tag of its image, or pass --to"))
		return false
	case g.Check.To == change.From && (change.To == change.From || !vaultversion.IsVersion(change.To)):
		g.notChecked("the running Vault, because Vault stays at version %s; "+
			"to test another image of that version, pass it as --to", change.From)
		return false
	case vaultversion.IsVersion(change.To) && change.To != change.From && change.To != g.Check.To &&
		!vaultversion.NamesImage(g.Check.To):
		g.notChecked("version %s of the new manifests on the running Vault, because --to selects %s", change.To, g.Check.To)
	}
	g.notChecked("the new manifests with your data: the check and the rehearsal use the deployed configuration with the new image")
	return true
}

func introduced(f lint.Finding) bool { return f.Introduced != nil && *f.Introduced }

// addLintFindings adds the findings that the change introduces, and counts the errors that it does not.
func (g *gate) addLintFindings() {
	existing := 0
	for _, f := range g.Manifests.Findings {
		switch {
		case f.WarningCause == nextstart.SlowElection.ID:
			g.report.Checks = append(g.report.Checks, upgrade.ElectionChecks(f.Message)...)
		case introduced(f):
			g.addLintFinding(f)
		case f.Check == maintenance.CheckID && f.Cause == "": // the change keeps an unmaintained release
			g.report.Remarks = append(g.report.Remarks, f.Message)
		case f.Check == conformance.ManifestsID && f.Cause != "": // a part of the configuration was not seen
			g.notChecked("a part of the manifests: %s", f.Message)
		case f.Severity == lint.Error:
			existing++
		}
		for _, related := range f.Related {
			// A consequence in another check is fixed or accepted with its cause, unless that cause is not new.
			if introduced(related) && (related.Check == f.Check || !introduced(f)) {
				related.Fix = f.Fix
				g.addLintFinding(related)
			}
		}
	}
	if existing > 0 {
		g.report.Remarks = append(g.report.Remarks, "the deployed manifests already have "+english.Count(existing, "error")+
			", without effect on this verdict: see vaultproof lint")
	}
}

// addLintFinding adds a finding to the failed check with its ID and its level.
func (g *gate) addLintFinding(f lint.Finding) {
	level, observed := report.Should, f.Location.String()+": "+f.Message
	if f.Severity == lint.Error {
		level = report.Must
	}
	checks := &g.report.Checks
	at := slices.IndexFunc(*checks, func(c report.Check) bool { return c.ID == f.Check && c.Level == level })
	if at < 0 {
		at = len(*checks)
		*checks = append(*checks, report.Check{
			ID: f.Check, Area: manifestsArea, Level: level, Status: report.Failed, Reason: observed,
			Assertion: "the change of the manifests introduces no finding of this check",
		})
	} else {
		(*checks)[at].Reason += "; " + observed
	}
	cause := g.causeOf(f)
	cause.Observed, cause.BlockedBy = []string{observed}, ""
	cause.Advice = &report.Advice{Problem: f.Problem, Fix: f.Fix}
	if f.Problem == "" {
		cause.Advice.Problem = "the change of the manifests introduces a warning"
	}
	(*checks)[at].Findings = append((*checks)[at].Findings, cause)
}

// causeOf returns a finding as lint's own report has it, so that the same acceptances apply.
func (g *gate) causeOf(f lint.Finding) report.Finding {
	for _, c := range g.Manifests.Report().Checks {
		at := slices.IndexFunc(c.Findings, func(cause report.Finding) bool {
			return c.ID == f.Check && cause.Cause == f.Cause && cause.Object == f.CauseObject && cause.Detail == f.Detail
		})
		if at >= 0 {
			return c.Findings[at]
		}
	}
	if f.Cause == "" { // an empty cause could not be accepted, or only together with the errors of its check
		return report.Finding{Cause: "warning"}
	}
	return report.Finding{Cause: f.Cause, Object: f.CauseObject, Detail: f.Detail}
}
