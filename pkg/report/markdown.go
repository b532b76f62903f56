package report

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// markdownEscapes keeps names from Vault and from manifests from becoming markup, a link or a mention.
var markdownEscapes = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", "|", "&#124;", "@", "@<!-- -->", "://", ":<!-- -->//", "www.", "www<!-- -->.",
	`\`, `\\`, "`", "\\`", "*", `\*`, "_", `\_`, "[", `\[`, "]", `\]`, "~", `\~`, "#", `\#`, "$", `\$`,
)

// EscapeMarkdown returns text as one line. It redacts tokens first, because an escaped token would not be recognized.
func EscapeMarkdown(text string) string {
	return markdownEscapes.Replace(bounded.Printable(oneLine(string(Redact([]byte(text))))))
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
	fmt.Fprintf(b, "## %s\n", EscapeMarkdown(r.WithScope(r.Verdict.title())))
	heading, vault := headingOf(r), "Vault "+cmp.Or(r.Target.vault(), "of an unknown version")
	paragraph(strings.Join(nonEmpty(heading.Where, vault, heading.Started), " · "))
	for _, text := range slices.Concat(textsOf(slices.Concat(e.First, e.Others), reasonText.full), e.qualifications()) {
		paragraph(text)
	}
	group := ""
	for _, f := range e.Findings {
		if f.Group() != group {
			group = f.Group()
			fmt.Fprintf(b, "\n### %s\n\n", group)
		}
		fmt.Fprintf(b, "- **%s**\n", EscapeMarkdown(f.Headline()))
		for _, observed := range f.evidence() {
			fmt.Fprintf(b, "  - Observed: %s\n", EscapeMarkdown(observed))
		}
		if f.Mend != "" {
			fmt.Fprintf(b, "  - Fix: %s\n", EscapeMarkdown(f.Mend))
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
			t.Check + " " + t.Kind, t.Proved, t.Outage.Median, t.Outage.Max, cmp.Or(t.Outage.Budget+t.Outage.Limits, "none"),
			cmp.Or(prober.failed(), "–"), cmp.Or(client.summary(), "–"),
		}
		fmt.Fprintf(b, "| %s |\n", strings.Join(textsOf(cells, EscapeMarkdown), " | "))
	}
	markdownList(b, "\n### Notes\n", textsOf(e.Notes, reasonText.full))
	paragraph(fmt.Sprintf("Run %s, profile %s: %s.", r.RunID, r.Profile, tallyOf(r.Checks)))
	return nil
}
