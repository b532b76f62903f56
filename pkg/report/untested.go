package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

var faultNames = map[string]string{
	"RES-01": "pod deletion", "RES-02": "process crashes", "RES-03": "node drains", "RES-04": "node loss",
	"RES-05": "partitions", "RES-06": "zone loss", "RES-07": "quorum loss", "RES-08": "a crash of all pods",
	"RES-11": "a hung Vault", "RES-14": "pod deletion", "RES-15": "node drains", "RES-16": "key service outages",
	"RES-17": "a degraded active pod", "ACT-05": "crash loops", "ACT-06": "node loss",
	"ACT-07": "an isolated active pod", "ACT-08": "API server outages",
}

// backupCheck has no result for a backup that it has found and cannot read.
const backupCheck = "OPS-36"

// FaultName returns the name of a check's fault, such as "zone loss", if every verdict must state that it was not
// tested. It returns "" for any other check.
func FaultName(check string) string { return faultNames[check] }

// NotTested returns an item for each group of untested faults, with their names and the step that adds them. If there
// is no group and no fault is injected, it returns one item for all faults.
func NotTested(groups []LeftOut, injects bool) []string {
	if len(groups) == 0 && !injects {
		return []string{"failover. Run `vaultproof failover` on a staging Vault."}
	}
	return textsOf(groups, func(group LeftOut) string {
		var names []string
		for _, id := range slices.SortedFunc(slices.Values(group.Checks), compareChecks) {
			names = union(names, []string{cmp.Or(FaultName(id), id)})
		}
		return strings.Join(names, ", ") + ". " + sentence(Capitalized(group.Reason))
	})
}

// restoreTest returns how to test the backups that backupCheck found. The drill reads only Raft snapshots.
func restoreTest(c Check) string {
	copies := c.Measurements["backup_storage_copies_total"]
	if copies > 0 && copies == c.Measurements["backup_sources_total"] {
		return "Restore it in an isolated cluster."
	}
	return "Run `vaultproof drill`."
}

// untestedOf returns the lines on the faults that a run did not test, and then one on its other checks.
func untestedOf(r *Report) (lines []string) {
	groups := r.Untested
	if groups == nil { // an older report
		groups = r.LeftOut
	}
	if len(groups) > 0 || len(r.Promises) > 0 && r.Broken == "" {
		lines = NotTested(groups, len(r.Faults) > 0)
	}
	var entirely []string
	partly := 0
	for _, c := range inOrder(r.judged().Checks) {
		switch {
		case includes(groups, c.ID):
		case c.ID == backupCheck && r.leftUntested(c):
			lines = append(lines, "a restore from your backup. "+restoreTest(c))
		case c.Status != Passed && c.Status != Failed:
			if c.applicable() || r.leftUntested(c) {
				entirely = append(entirely, c.ID)
			}
		case c.limited():
			partly++
		}
	}
	var parts []string
	if len(entirely) > 0 {
		parts = append(parts, english.ListFirst(entirely, mostNamed))
	}
	if partly > 0 {
		parts = append(parts, "parts of "+english.Count(partly, "check"))
	}
	if len(parts) > 0 {
		lines = append(lines, strings.Join(parts, ", and ")+". The report has the reasons.")
	}
	return lines
}

func includes(groups []LeftOut, id string) bool {
	return slices.ContainsFunc(groups, func(l LeftOut) bool { return slices.Contains(l.Checks, id) })
}

// mostNamed limits the untested checks that are named with the verdict.
const mostNamed = 6

// Untested replaces NotApplicable in texts, for a check that was left untested.
const Untested = "not tested"

// limited reports whether the check states that it did not examine everything.
func (c Check) limited() bool {
	return len(c.Excused)+len(c.Omitted)+len(c.Coverage) > 0 ||
		slices.ContainsFunc(c.TypedWarnings(), func(w Warning) bool { return w.NotTested })
}

// leftUntested reports whether a check is Inapplicable only because the run had no means to test it.
func (r *Report) leftUntested(c Check) bool {
	return !c.applicable() && (c.limited() || includes(r.LeftOut, c.ID) || includes(r.Untested, c.ID))
}

// DisplayOutcome is [Check.Outcome] for people: it can also be Untested. Programs read Outcome, so that keeps its values.
func (c Check) DisplayOutcome() string { return new(Report).outcomeOf(c) }

// outcomeOf also knows the checks that the run left out.
func (r *Report) outcomeOf(c Check) string {
	if r.leftUntested(c) {
		return Untested
	}
	return c.Outcome()
}

// subject states what the check tests.
func (c Check) subject() string {
	if c.Title == "" {
		return c.ID
	}
	return "whether " + c.Title + " (" + c.ID + ")"
}

// limitsOf returns why checks were left out, and the warnings and omissions with which checks state what they did not
// test. Checks with the same limit share a sentence.
func limitsOf(r *Report) []string {
	var limits gaps
	for _, group := range r.LeftOut {
		limits.group(group.Reason, english.List(group.Checks))
	}
	for _, c := range inOrder(r.Checks) {
		for _, w := range c.TypedWarnings() {
			if w.NotTested {
				limits.group(w.Text, c.subject())
			}
		}
		if len(c.Excused) > 0 && len(c.Warnings) == 0 {
			limits.group("an audit may not "+english.List(c.Excused), c.subject())
		}
		for _, omitted := range c.Omitted {
			limits.group("not checked: "+omitted, c.subject())
		}
	}
	return textsOf(limits.reasons, func(text string) string {
		return sentence(Capitalized(strings.Join(limits.ids[text], "; ")) + ": " + text)
	})
}
