package announce

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The limits of a section and of a line keep the text readable in a chat. The other fields of Message are complete.
const maxLines, maxLineLength = 5, 400

// slackEscaper escapes the characters with which Slack marks mentions and links, even in plain text.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// headline names the verdict, the job and the Vault.
func headline(r *report.Report) string {
	vault := "Vault"
	if r.Target.Namespace != "" {
		vault += " in namespace " + r.Target.Namespace
	}
	if r.Target.Cluster != "" {
		vault += " of cluster " + r.Target.Cluster
	}
	if r.Upgrade == nil {
		verdict := strings.ToUpper(strings.ReplaceAll(string(r.Verdict), "-", " "))
		return fmt.Sprintf("%s: %s (profile %s)", r.WithScope(verdict), vault, r.Profile)
	}
	answer := r.WithScope(strings.ToUpper(string(r.Upgrade.Answer)))
	if r.Drill != nil {
		return answer + ": restore drill of " + vault
	}
	if r.Upgrade.To != "" && r.Upgrade.To != r.Upgrade.From {
		return fmt.Sprintf("%s: gate for the upgrade of %s to %s", answer, vault, r.Upgrade.To)
	}
	return answer + ": gate for a change to " + vault
}

// backupLine describes the backup of a drill, as far as that is known.
func backupLine(d *report.Drill) string {
	rounded := func(ms float64) time.Duration {
		return time.Duration(ms * float64(time.Millisecond)).Round(time.Second)
	}
	line := "Backup: " + d.Backup
	if !d.Taken.IsZero() {
		line += fmt.Sprintf(", %s old", rounded(d.AgeMS))
	}
	if d.RecoveryMS > 0 {
		line += fmt.Sprintf(", restored in %s", rounded(d.RecoveryMS))
	}
	return line
}

// chatText summarizes a message for Slack. reasons are those for the verdict that are not among its risks.
func chatText(m Message, headline string, reasons []string) string {
	lines := []string{shortLine(headline)}
	if m.Drill != nil && m.Drill.Backup != "" {
		lines = append(lines, shortLine(backupLine(m.Drill)))
	}
	section := func(title string, items []string) {
		if len(items) > 0 {
			lines = append(lines, title)
		}
		for _, item := range items[:min(len(items), maxLines)] {
			lines = append(lines, shortLine("• "+item))
		}
		if len(items) > maxLines {
			lines = append(lines, fmt.Sprintf("• and %d more", len(items)-maxLines))
		}
	}
	if m.ExitCode != 0 { // the reasons of a passing run are only notes
		section("Reasons:", reasons)
	}
	lines = append(lines, riskLines(m)...)
	var accepted []string
	for _, a := range m.Accepted {
		accepted = append(accepted, a.Check+" is "+a.String())
	}
	section("Accepted:", accepted)
	if m.Previous != "" && len(m.Changes) == 0 {
		lines = append(lines, "No result or version has changed since the last run.")
	}
	section("Changed since the last run:", describeChanges(m.Changes))
	var slowdowns []string
	for _, s := range m.Slowdowns {
		slowdowns = append(slowdowns, s.String())
	}
	section("Slower than in earlier runs:", slowdowns)
	if m.Report != "" {
		lines = append(lines, shortLine("Report: "+m.Report))
	}
	return slackEscaper.Replace(strings.Join(lines, "\n"))
}

// riskLines lists the most serious risks, and the first that prevents certification. Only evidence is shortened, never a
// fix.
func riskLines(m Message) (lines []string) {
	risks := m.Risks
	firstBlocking := slices.IndexFunc(risks, func(risk report.Risk) bool { return risk.Blocking })
	var group report.Consequence
	if m.Job == "drill" || m.Job == "gate" { // most of their findings declare no risk, and need no heading
		group = report.OtherConsequence
	}
	omitted := 0
	for i, risk := range risks {
		if i >= maxLines && i != firstBlocking {
			omitted++
			continue
		}
		if risk.Consequence != group {
			group = risk.Consequence
			lines = append(lines, group.Title()+":")
		}
		line := "• " + risk.Headline
		if len(risk.Observed) > 0 && risk.Blocking {
			line += ": " + strings.Join(risk.Observed, "; ")
		}
		lines = append(lines, shortLine(line))
		if risk.Fix != "" {
			lines = append(lines, printable("    Fix: "+risk.Fix))
		}
	}
	if omitted > 0 {
		lines = append(lines, fmt.Sprintf("• and %d more", omitted))
	}
	return lines
}

func printable(text string) string { return bounded.Printable(string(report.Redact([]byte(text)))) }

// shortLine omits the middle of a long text, because a message names its subject first and its fix last. It redacts
// first, because a token that is cut short is no longer recognized.
func shortLine(text string) string {
	runes := []rune(printable(text))
	if len(runes) <= maxLineLength {
		return string(runes)
	}
	return string(runes[:maxLineLength/2]) + " … " + string(runes[len(runes)-maxLineLength/2:])
}
