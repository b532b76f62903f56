package report

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// longestLine is how many characters of a reason [Line] has room for.
const longestLine = 160

// textColumn is where the text of a [Line] starts.
const textColumn = 23

// Line formats the result of a check as one line: its ID, its duration, what it verifies, and the reason or the
// start of a warning.
func Line(c Check) string {
	took := span(1000 * c.Seconds)
	if c.Seconds >= 59.95 { // minutes are too wide for the column
		took = fmt.Sprintf("%.0f s", c.Seconds)
	}
	line := fmt.Sprintf("  %s %-8s %8s", markOf(c), c.ID, took)
	if c.Status == Passed {
		if title := first(cmp.Or(c.Verified, c.Title, c.Assertion)); title != "" {
			if c.MeasuredOnly {
				title = "only measured whether " + title
			}
			line += "  " + bounded.Printable(title)
		}
		return line + budgetNote(c.BudgetMS, c.Limits) + bounded.Printable(qualifications(c))
	}
	outcome := c.DisplayOutcome()
	if c.blocked() {
		outcome += " by " + c.BlockedBy
	}
	reason := first(reasonOf(c))
	if c.Status != Skipped { // the cause and the fix are often at the end
		reason, _, _ = strings.Cut(string(Redact([]byte(reasonOf(c)))), "\n")
	}
	if c.Title != "" && c.applicable() { // after the outcome, so that it cannot be read as a result
		reason += " (checks that " + first(c.Title) + ")"
	}
	return fmt.Sprintf("%s  %s: %s", line, outcome, bounded.Printable(reason))
}

// qualifications returns what limits a pass: the check's coverage, its omissions and its first warning.
func qualifications(c Check) string {
	var text string
	if sampled := c.Sampled(); sampled != "" {
		text += "; " + sampled
	}
	if len(c.Omitted) > 0 {
		text += "; not checked: " + first(strings.Join(c.Omitted, "; "))
	}
	if len(c.Warnings) > 0 {
		text += "; warning: " + first(c.Warnings[0])
	}
	return text
}

// first returns the first sentence or line of a text, shortened to longestLine. It redacts tokens first, because a
// truncated token would not be recognized.
func first(text string) string {
	text, _, _ = strings.Cut(string(Redact([]byte(text))), "\n")
	text, _, _ = strings.Cut(text, ". ")
	if runes := []rune(text); len(runes) > longestLine {
		text = string(runes[:longestLine])
		if end := strings.LastIndexByte(text, ' '); end > longestLine/2 { // do not split a word
			text = text[:end]
		}
		return strings.TrimSpace(text) + "…"
	}
	return text
}

// manyIDs matches a list of more than five check IDs. Its group is the first three.
var manyIDs = regexp.MustCompile(`^((?:[A-Z]+-\d+, ){2}[A-Z]+-\d+)(?:, [A-Z]+-\d+){2,} and [A-Z]+-\d+`)

// fewerIDs shortens a list of checks at the start of a sentence, so that the rest of the sentence fits in a line.
func fewerIDs(text string) string {
	match := manyIDs.FindStringSubmatch(text)
	if match == nil {
		return text
	}
	return fmt.Sprintf("%s and %d other checks%s", match[1], strings.Count(match[0], "-")-3, text[len(match[0]):])
}
