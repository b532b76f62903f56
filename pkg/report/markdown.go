package report

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// markdownEscapes keeps names from Vault and from manifests from becoming markup, a link or a mention.
var markdownEscapes = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", "|", "&#124;", "@", "@<!-- -->", "://", ":<!-- -->//", "www.", "www<!-- -->.",
	`\`, `\\`, "`", "\\`", "*", `\*`, "_", `\_`, "[", `\[`, "]", `\]`, "~", `\~`, "#", `\#`, "$", `\$`,
)

// literal matches text that needs no escapes, so that it also reads well as plain text: a code span, a word that would
// become a link or a mention, and a name with inner underscores. None can contain HTML or end a table's cell.
var literal = regexp.MustCompile("`[^`<>&|]+`" + `|[\w.+-]*(?:://|www\.|@)[\w.:/@%=?~+-]*[\w/]|\w+://|\b[[:alnum:]]+(?:_[[:alnum:]]+)+\b`)

// EscapeMarkdown returns text as one line. It redacts tokens first, because an escaped token would not be recognized.
func EscapeMarkdown(text string) string {
	text = bounded.Printable(oneLine(string(Redact([]byte(text)))))
	var out strings.Builder
	end := 0
	for _, at := range literal.FindAllStringIndex(text, -1) {
		word, before := text[at[0]:at[1]], text[end:at[0]]
		if before == "" && end > 0 { // adjacent code spans would merge
			continue
		}
		if word[0] != '`' && strings.ContainsAny(word, ":.@") {
			word = "`" + word + "`"
		}
		out.WriteString(markdownEscapes.Replace(before) + word)
		end = at[1]
	}
	return out.String() + markdownEscapes.Replace(text[end:])
}

// markdownList writes a list under its heading, unless it is empty.
func markdownList(b *bytes.Buffer, heading string, items []string) {
	if len(items) > 0 {
		b.WriteString(heading + "\n")
	}
	for _, item := range items {
		b.WriteString("- " + EscapeMarkdown(item) + "\n")
	}
}

// writeMarkdown writes the verdict, the findings, the promises and the outages for a pull request or a ticket.
func writeMarkdown(b *bytes.Buffer, r *Report) error {
	if r.Upgrade != nil {
		return writeUpgradeMarkdown(b, r)
	}
	e := explain(r)
	paragraph := func(text string) {
		if text != "" {
			b.WriteString("\n" + EscapeMarkdown(text) + "\n")
		}
	}
	fmt.Fprintf(b, "## %s\n", EscapeMarkdown(r.WithScope(r.Verdict.form().title)))
	heading, vault := headingOf(r), "Vault "+cmp.Or(r.Target.vault(), "of an unknown version")
	paragraph(strings.Join(nonEmpty(heading.Where, vault, heading.Started), " · "))
	for _, text := range slices.Concat(textsOf(e.Others, reasonText.full), e.qualifications()) {
		paragraph(text)
	}
	group := ""
	for _, f := range e.Findings {
		if f.Group() != group {
			group = f.Group()
			fmt.Fprintf(b, "\n### %s\n\n", group)
		}
		fmt.Fprintf(b, "- **%s**\n", EscapeMarkdown(f.Headline()))
		for _, text := range nonEmpty(f.Acceptance(), f.NotAccepted) {
			fmt.Fprintf(b, "  - %s\n", EscapeMarkdown(text))
		}
		for _, observed := range f.evidence() {
			fmt.Fprintf(b, "  - Observed: %s\n", EscapeMarkdown(observed))
		}
		if f.Fix != "" {
			fmt.Fprintf(b, "  - Fix: %s\n", EscapeMarkdown(f.Fix))
		}
	}
	promises := textsOf(e.Promises, func(p promiseView) string { return p.Mark() + " " + p.Name + " " + p.Text })
	markdownList(b, "\n### Promises\n", promises)
	if len(r.Faults) > 0 {
		b.WriteString("\n### Outages\n\n| fault | trials | median | longest | budget | failed requests | default client |\n")
		b.WriteString("| --- | --- | --: | --: | --- | --: | --: |\n")
	}
	for _, t := range problemsFirst(trialViews(r.Faults), r.Checks) {
		prober, client := t.outages()
		cells := []string{
			t.Kind + " (" + t.Check + ")", t.Proved, t.Outage.Median, t.Outage.Max, cmp.Or(t.Outage.Budget+t.Outage.Limits, "none"),
			cmp.Or(prober.failed(), "–"), cmp.Or(client.summary(), "–"),
		}
		fmt.Fprintf(b, "| %s |\n", strings.Join(textsOf(cells, EscapeMarkdown), " | "))
	}
	markdownList(b, "\n### Alerts\n", r.AlertLines())
	markdownList(b, "\n### Not tested\n", slices.Concat(e.Untested, e.Limits, r.Samples()))
	markdownList(b, "\n### Notes\n", textsOf(e.Notes, reasonText.full))
	paragraph(fmt.Sprintf("Run %s, profile %s: %s.", r.RunID, r.Profile, r.tallyOf(r.counted())))
	return nil
}
