package announce

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The limits of a section and of a line keep the text readable in a chat. The other fields of Message are complete.
const maxLines, maxLineLength = 5, 400

// slackEscaper escapes the characters with which Slack marks mentions and links, even in plain text.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// chatText summarizes a message for Slack. reasons are those for the verdict that are not among its risks.
func chatText(m Message, verdict string, reasons []string) string {
	lines := []string{shortLine(fmt.Sprintf("%s: Vault in namespace %s of cluster %s (profile %s)", verdict, m.Namespace, m.Cluster, m.Profile))}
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
	lines = append(lines, riskLines(m.Risks)...)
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
	lines = append(lines, shortLine("Report: "+m.Report))
	return slackEscaper.Replace(strings.Join(lines, "\n"))
}

// riskLines lists the most serious risks, and the first that prevents certification. Only evidence is shortened, never a
// fix.
func riskLines(risks []report.Risk) (lines []string) {
	firstBlocking := slices.IndexFunc(risks, func(risk report.Risk) bool { return risk.Blocking })
	var group report.Consequence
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
