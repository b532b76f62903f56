package report

import (
	"cmp"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// findingGroup has the findings with the same effect on the verdict.
type findingGroup struct {
	Title, Tone string
	Findings    []upgradeFinding
}

// upgradeFinding is a [finding] as the report of an upgrade shows it.
type upgradeFinding struct {
	ID, Problem, Fix, Source string
	Observed                 []string
	// Acceptance describes the acceptance of the finding, or why none of its check applies.
	Acceptance string
}

// upgradeFindings divides the findings by their effect on the verdict.
func (r *Report) upgradeFindings() (breaks, accepted, warnings []upgradeFinding) {
	sources := map[string]string{}
	for _, c := range r.Checks {
		sources[c.ID] = c.Source
	}
	for _, f := range findingsOf(r.byObservation()) {
		shown := upgradeFinding{
			ID: english.List(f.Checks), Problem: Capitalized(f.Problem), Fix: Capitalized(f.Fix), Source: sources[f.id],
			Observed: f.Observed, Acceptance: cmp.Or(f.Acceptance(), f.NotAccepted),
		}
		switch {
		case f.Accepted != "":
			accepted = append(accepted, shown)
		case f.denies():
			breaks = append(breaks, shown)
		default:
			warnings = append(warnings, shown)
		}
	}
	return breaks, accepted, warnings
}

// byObservation returns a copy of the report with a check for each observation of a failure, so that an accepted cause
// is shown next to an open one. An observation that confirms the finding of another check becomes a part of that finding.
func (r *Report) byObservation() *Report {
	split := *r
	split.Checks = nil
	for _, c := range r.Checks {
		split.Checks = append(split.Checks, c.observations()...)
	}
	for i, c := range split.Checks {
		at := slices.IndexFunc(split.Checks, func(predicted Check) bool { return r.confirms(c, predicted) })
		if at >= 0 {
			split.Checks[i] = split.Checks[at]
			split.Checks[i].Reason = "confirmed by " + c.ID + ": " + c.Reason
		}
	}
	return &split
}

// observations returns a check with one cause and one observation for each of a failed check. Any other check is kept.
func (c Check) observations() (parts []Check) {
	if c.Status != Failed || c.blocked() {
		return []Check{c}
	}
	for _, cause := range c.ownFindings() {
		cause.Advice = cmp.Or(cause.Advice, c.Advice, &Advice{Problem: "Failed: " + c.Assertion})
		if len(cause.Observed) == 0 {
			cause.Observed = []string{reasonOf(c)}
		}
		for _, observed := range cause.Observed {
			part := c
			part.Findings, part.Reason, part.Warnings = []Finding{cause}, observed, nil
			parts = append(parts, part)
		}
	}
	if len(c.Warnings) > 0 {
		c.Status, c.Findings = Passed, nil // it only carries the warnings
		parts = append(parts, c)
	}
	return parts
}

// confirms reports whether an observation shows the failure that another predicts, and has the same acceptance.
func (r *Report) confirms(observed, predicted Check) bool {
	if len(observed.Findings) != 1 || observed.Findings[0].Confirms != predicted.ID || predicted.Status != Failed {
		return false
	}
	one, _ := r.accepted(observed)
	other, _ := r.accepted(predicted)
	return one.String() == other.String() && r.denies(observed) == r.denies(predicted)
}

// observed reports whether a finding or a warning of another check shows the change that a check stands for.
func (r *Report) observed(id string) bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool {
		return slices.ContainsFunc(c.Findings, func(f Finding) bool { return f.Confirms == id }) ||
			slices.ContainsFunc(c.WarningDetails, func(w Warning) bool { return w.Cause == id })
	})
}
