package report

import (
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// guideResult is the result of one recommendation of HashiCorp's production hardening guide.
type guideResult string

const (
	guideMet        guideResult = "met"
	guideFailed     guideResult = "failed"
	guideAccepted   guideResult = "accepted"
	guidePartly     guideResult = "partly checked"
	guideNotChecked guideResult = "not checked"
)

// recommendation maps an item of the guide to checks.
type recommendation struct {
	Text   string
	Checks []string
	// causes are the only failures and warnings of the checks that violate it. Each matches any segment of a
	// [Finding.Cause]. Without causes, every failure does, and no warning.
	causes []string
	// Gap states what the checks cannot see, so the item is at best partly checked.
	Gap string
}

type guideRow struct {
	recommendation
	Result guideResult
}

type guideSection struct {
	Name, Counts string
	Rows         []guideRow
}

// guideOf evaluates the guide for an audit. It returns nil for any other run.
func guideOf(r *Report) (sections []guideSection) {
	if r.Profile != string(auditJob) {
		return nil
	}
	for _, part := range hardeningGuide {
		var rows []guideRow
		n := map[guideResult]int{}
		for _, item := range part.items {
			result := item.evaluate(r)
			rows = append(rows, guideRow{item, result})
			n[result]++
		}
		var counts []counted
		for _, result := range []guideResult{guideMet, guideFailed, guideAccepted, guidePartly, guideNotChecked} {
			counts = append(counts, counted{n[result], string(result)})
		}
		sections = append(sections, guideSection{part.name, countsOf(counts), rows})
	}
	return sections
}

func (item recommendation) evaluate(r *Report) guideResult {
	seen := map[guideResult]bool{}
	for _, id := range item.Checks {
		seen[item.resultOf(r, r.check(id))] = true
	}
	switch {
	case seen[guideFailed]:
		return guideFailed
	case seen[guideAccepted]:
		return guideAccepted
	case seen[guidePartly], seen[guideMet] && (seen[guideNotChecked] || item.Gap != ""):
		return guidePartly
	case seen[guideMet]:
		return guideMet
	}
	return guideNotChecked
}

// resultOf returns what one check shows about the item, or "" if the check does not apply to this Vault.
func (item recommendation) resultOf(r *Report, c Check) guideResult {
	names := func(cause string) bool {
		return slices.ContainsFunc(strings.Split(cause, "/"), func(part string) bool { return slices.Contains(item.causes, part) })
	}
	violates := func(f Finding) bool { return item.causes == nil || names(f.Cause) }
	cause := r.reporting(c)
	switch {
	case slices.ContainsFunc(c.TypedWarnings(), func(w Warning) bool { return !w.NotTested && names(w.Cause) }),
		c.Status == Failed && slices.ContainsFunc(r.openFindings(cause), violates):
		return guideFailed
	case c.Status == Failed && slices.ContainsFunc(cause.ownFindings(), violates):
		return guideAccepted
	case c.Status == Failed, c.Status == Passed && (c.limited() || len(c.Warnings) > 0 || c.Verified != ""):
		return guidePartly // a check may stop at its first failure
	case c.Status == Passed:
		return guideMet
	case c.applicable() || r.leftUntested(c):
		return guideNotChecked
	}
	return ""
}

// Class returns the status whose color the row has.
func (row guideRow) Class() Status {
	return map[guideResult]Status{guideMet: Passed, guideFailed: Failed, guideAccepted: Inconclusive}[row.Result]
}

// CheckList names the checks of the row.
func (row guideRow) CheckList() string { return english.List(row.Checks) }
