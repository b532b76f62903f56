package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// upgradeView is what the page, the Markdown file and the terminal show of an upgrade's report.
type upgradeView struct {
	Report *Report
	// Title is the answer, and Subject names the versions.
	Title, Subject, Lead string
	// Reasons are those for the verdict that are not findings.
	Reasons []string
	Tiles   []tile
	Groups  []findingGroup
	Changed []string
	// Held has the promises that held on kind.
	Held []string
	// Readable has what a drill has read.
	Readable   []string
	NotChecked []string
	Passed     []Check
	Notes      []string
	// TestPod lists how the test pod differed from Vault's pods.
	TestPod []string
}

func upgradeViewOf(r *Report) upgradeView {
	u := r.Upgrade
	breaks, accepted, warnings := r.upgradeFindings()
	v := upgradeView{Report: r, Title: r.upgradeTitle(), Tiles: r.upgradeTiles()}
	v.Subject = cmp.Or(u.Text.Subject, u.subject())
	if u.Failover != nil {
		var unreported []upgradeFinding
		unreported, v.Reasons = r.failoverFindings()
		breaks, v.Held = append(breaks, unreported...), r.failoverLines()
	}
	breaksTitle := "What breaks"
	if u.Performed || r.Drill != nil {
		breaksTitle = "What failed"
	}
	groups := []findingGroup{{breaksTitle, "bad", breaks}, {"Accepted findings", "warn", accepted}, {"Warnings", "", warnings}}
	v.Groups = without(groups, func(g findingGroup) bool { return len(g.Findings) == 0 })
	v.Lead = cmp.Or(u.Text.Lead, upgradeLead(r, len(breaks), len(accepted)))
	if r.Drill != nil {
		v.describeDrill()
	}

	v.Reasons = append(v.Reasons, nonEmpty(r.Broken)...)
	if r.Interrupted != "" {
		v.Reasons = append(v.Reasons, "The run was interrupted: "+r.Interrupted)
	}
	var open gaps
	for _, c := range inOrder(r.Checks) {
		switch {
		case c.Status == Failed:
		case c.Status == Passed:
			v.Passed = append(v.Passed, c)
		case r.observed(c.ID) && (r.Verdict == NotCertified || !blocks(r, c)): // it is among the findings
		case blocks(r, c):
			open.group(reasonOf(c), c.ID)
		default:
			v.NotChecked = append(v.NotChecked, sentence(Capitalized(c.Assertion))+" "+Capitalized(reasonOf(c)))
		}
	}
	for _, w := range r.Warnings() {
		if w.NotTested {
			v.NotChecked = append(v.NotChecked, w.Check+": "+w.Text)
		}
	}
	for _, reason := range open.reasons {
		v.Reasons = append(v.Reasons, english.List(open.ids[reason])+": "+reason)
	}
	v.Reasons = sentences(slices.Concat(v.Reasons, r.Conditions, nonEmpty(u.Limited)))
	if r.Verdict == NotCertified && !u.Performed {
		// Below the number of blocking findings, the reasons would appear to be those findings.
		v.NotChecked, v.Reasons = append(v.Reasons, v.NotChecked...), nil
	}
	v.NotChecked = sentences(append(v.NotChecked, textsOf(u.NotChecked, Capitalized)...))
	if u.TestPod != nil {
		v.TestPod = u.TestPod.Differences
	}
	v.Changed = sentences(textsOf(u.Changed, Capitalized))
	v.Notes = sentences(append(textsOf(r.Remarks, Capitalized), r.AcceptanceHints()...))
	return v
}

// Coverage returns the text that follows the title in one line.
func (v upgradeView) Coverage() string {
	if v.Report.Drill != nil {
		return v.Report.drillCoverage()
	}
	var parts []string
	if coverage := v.Report.Upgrade.Coverage; coverage != nil {
		parts = append(parts, coverage.String())
	}
	if v.Report.Upgrade.Failover != nil {
		parts = append(parts, v.Report.failoverScope())
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}

// upgradeTitle returns the answer. A GO that depends on accepted findings always mentions them.
func (r *Report) upgradeTitle() string {
	_, accepted, _ := r.upgradeFindings()
	title := strings.ToUpper(string(r.Answer()))
	if r.Upgrade.Limited != "" && !denied(r) {
		title += " (limited)"
	}
	if len(accepted) == 0 || denied(r) {
		return title
	}
	return title + " with " + english.Count(len(accepted), "accepted finding")
}

func upgradeLead(r *Report, breaks, accepted int) string {
	performed := r.Upgrade.Performed
	switch {
	case r.Verdict == NotCertified && performed:
		return "The upgrade did not meet its requirements."
	case r.Verdict == NotCertified:
		return english.Count(breaks, "finding") + english.Plural(breaks, " blocks", " block") + " this change."
	case r.Verdict == Infrastructure:
		return "A problem with the cluster or its credentials prevented a verdict."
	case denied(r):
		return "No blocking problem was found, but these parts have no result:"
	case accepted > 0:
		return "No other blocking problem was found. An accepted finding can still break Vault or its clients."
	case performed:
		return "All pods were upgraded within the outage budget, and no acknowledged write was lost."
	default:
		return "No blocking problem was found."
	}
}

func (u *Upgrade) subject() string {
	switch {
	case u.Kubernetes == "":
		return u.vaultSubject()
	case u.From == u.To && u.Image == "":
		return "Upgrade of Kubernetes to " + u.Kubernetes
	}
	return u.vaultSubject() + ", on Kubernetes " + u.Kubernetes
}

func (u *Upgrade) vaultSubject() string {
	switch {
	case u.From == "" && u.To == "":
		return "Change of Vault"
	case u.From == u.To && u.Image == "":
		return "Change of Vault " + u.From
	}
	subject := "Upgrade of Vault to " + cmp.Or(u.To, "another version")
	if u.From != "" {
		subject = "Upgrade of Vault from " + u.From + " to " + cmp.Or(u.To, "another version")
	}
	if u.Image != "" {
		subject += " (" + u.Image + ")"
	}
	return subject
}

func (r *Report) upgradeTiles() []tile {
	u := r.Upgrade
	outage := tile{Name: "Expected outage", Value: "not measured"}
	if u.Performed {
		outage.Name = "Longest outage"
	}
	switch {
	case u.OutageMS == nil:
	case !u.Performed:
		outage.Value, outage.Note = span(*u.OutageMS), "per leader change, plus the time that clients need to find the new active pod"
	case *u.OutageMS == 0:
		outage.Value, outage.Note = "none", "budget "+span(u.BudgetMS)
	default:
		outage.Value, outage.Note = span(*u.OutageMS), "budget "+span(u.BudgetMS)
	}
	var tiles []tile
	if u.OutageMS != nil || u.Performed && u.Text.Subject == "" { // a step with its own subject may not measure one
		tiles = append(tiles, outage)
	}
	if u.Failover != nil && len(r.Faults) > 0 {
		tiles = append(tiles, r.failoverTile())
	}
	if u.Writes > 0 {
		tiles = append(tiles, tile{Name: "Lost writes", Value: fmt.Sprint(u.LostWrites), Note: fmt.Sprintf("of %d acknowledged", u.Writes)})
	}
	if u.RollbackMS > 0 {
		tiles = append(tiles, tile{Name: "Rollback time", Value: span(u.RollbackMS), Note: "on a copy, from empty pods until Vault served requests"})
	}
	return tiles
}

// RollbackHelp follows the name of the rollback script.
func (v upgradeView) RollbackHelp() string {
	const restore = "restores the snapshot and the old image, and asks before each step. Writes after the snapshot are lost."
	if v.Report.Upgrade.Performed {
		return "With the argument restore, it " + restore
	}
	return "Before the upgrade, run it with the argument snapshot. With restore, it " + restore
}

// Capitalized starts a sentence with a capital letter, unless its first word is a name such as a path or a setting.
// Not intended for use outside vaultproof.
func Capitalized(text string) string {
	word, _, _ := strings.Cut(text, " ")
	if word == "" || word[0] < 'a' || word[0] > 'z' || strings.ContainsAny(word, "_/.-") {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
