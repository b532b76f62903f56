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

// NotTested returns a line for each group of untested faults, with their names and the step that adds them. If there
// is no group and no fault is injected, it returns one line for all faults.
func NotTested(groups []LeftOut, injects bool) []string {
	if len(groups) == 0 && !injects {
		return []string{"Not tested: failover. Run `vaultproof failover` on a staging Vault."}
	}
	return textsOf(groups, func(group LeftOut) string {
		var names []string
		for _, id := range slices.SortedFunc(slices.Values(group.Checks), compareChecks) {
			names = union(names, []string{cmp.Or(FaultName(id), id)})
		}
		return "Not tested: " + strings.Join(names, ", ") + ". " + sentence(Capitalized(group.Reason))
	})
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
	var entirely, partly, parts []string
	for _, c := range inOrder(r.judged().Checks) {
		limited := len(c.Excused) > 0 || slices.ContainsFunc(c.TypedWarnings(), func(w Warning) bool { return w.NotTested })
		switch {
		case includes(groups, c.ID):
		case c.ID == backupCheck && !c.applicable() && (limited || len(c.Omitted) > 0):
			lines = append(lines, "Not tested: a restore from your backup. Run `vaultproof drill`.")
		case c.Status != Passed && c.Status != Failed:
			if limited || c.applicable() || includes(r.LeftOut, c.ID) {
				entirely = append(entirely, c.ID)
			}
		case limited || len(c.Omitted) > 0 || len(c.Coverage) > 0:
			partly = append(partly, c.ID)
		}
	}
	if len(entirely) > 0 {
		parts = append(parts, listOrCount(entirely))
	}
	if len(partly) > 0 {
		parts = append(parts, "parts of "+listOrCount(partly))
	}
	if len(parts) > 0 {
		lines = append(lines, "Not tested: "+strings.Join(parts, "; ")+".")
	}
	return lines
}

func includes(groups []LeftOut, id string) bool {
	return slices.ContainsFunc(groups, func(l LeftOut) bool { return slices.Contains(l.Checks, id) })
}

// listOrCount lists the IDs of checks, or counts them if they would take more than half of a line.
func listOrCount(ids []string) string {
	if list := english.List(ids); len(list) <= referenceWidth/2 {
		return list
	}
	return english.Count(len(ids), "check")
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
				limits.group(w.Text, c.ID)
			}
		}
		for _, omitted := range c.Omitted {
			limits.group("not checked: "+omitted, c.ID)
		}
	}
	return textsOf(limits.reasons, func(text string) string { return sentence(english.List(limits.ids[text]) + ": " + text) })
}
