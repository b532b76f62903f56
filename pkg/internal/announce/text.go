package announce

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The limits of a section and of a line keep the text readable in a chat. The other fields of Message are complete.
const maxLines, maxLineLength = 5, 400

// slackEscaper escapes the characters with which Slack marks mentions and links, even in plain text.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// chatText summarizes a message for Slack.
func chatText(m Message, verdict string) string {
	lines := []string{fmt.Sprintf("%s: Vault in namespace %s of cluster %s (profile %s)", verdict, m.Namespace, m.Cluster, m.Profile)}
	section := func(title string, items []string) {
		if len(items) > 0 {
			lines = append(lines, title)
		}
		for _, item := range items[:min(len(items), maxLines)] {
			lines = append(lines, "• "+item)
		}
		if len(items) > maxLines {
			lines = append(lines, fmt.Sprintf("• and %d more", len(items)-maxLines))
		}
	}
	if m.ExitCode != 0 { // the reasons of a passing run are only notes
		section("Reasons:", m.Reasons)
	}
	if m.Previous != "" && len(m.Changes) == 0 {
		lines = append(lines, "No result or version has changed since the last run.")
	}
	section("Changed since the last run:", describeChanges(m.Changes))
	var slowdowns []string
	for _, s := range m.Slowdowns {
		slowdowns = append(slowdowns, s.String())
	}
	section("Slower than in earlier runs:", slowdowns)
	lines = append(lines, "Report: "+m.Report)

	for i, line := range lines {
		// Redact first, because a token that is cut short is no longer recognized.
		runes := []rune(bounded.Printable(string(report.Redact([]byte(line)))))
		if len(runes) > maxLineLength {
			runes = append(runes[:maxLineLength], '…')
		}
		lines[i] = slackEscaper.Replace(string(runes))
	}
	return strings.Join(lines, "\n")
}
