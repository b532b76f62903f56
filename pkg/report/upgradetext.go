package report

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// details returns the lines that follow the observations of a finding.
func (f upgradeFinding) details() (lines []string) {
	lines = nonEmpty(f.Acceptance)
	if f.Fix != "" {
		lines = append(lines, sentence("Fix: "+f.Fix))
	}
	if f.Source != "" {
		lines = append(lines, "Source: "+f.Source)
	}
	return lines
}

// figure returns a tile as one line.
func (t tile) figure() string {
	if t.Note == "" {
		return t.Name + ": " + t.Value
	}
	return t.Name + ": " + t.Value + " (" + t.Note + ")"
}

// upgradeSummary is [Summary] for the report of an upgrade.
func upgradeSummary(w io.Writer, v upgradeView, paint Painter) error {
	s, r := screen{paint: paint}, v.Report
	out := &s.text
	line := func(indent int, text string) { s.line(indent+2, "%*s%s", indent, "", text) }
	list := func(title string, items []string) {
		if len(items) > 0 {
			out.WriteString("\n  " + title + ":\n")
		}
		for _, item := range items {
			line(4, "- "+item)
		}
	}
	fmt.Fprintf(out, "\n  %s: %s\n", bounded.Printable(v.Subject), paint.Verdict(r.Verdict, v.Title)+bounded.Printable(v.Coverage()))
	if where := r.Target.where(); where != "" {
		line(2, where)
	}
	line(2, v.Lead)
	for _, reason := range v.Reasons {
		line(4, "- "+reason)
	}
	for _, g := range v.Groups {
		out.WriteString("\n  " + g.Title + ":\n")
		for _, f := range g.Findings {
			line(4, f.ID+": "+f.Problem)
			for _, observed := range f.Observed {
				line(6, "- "+observed)
			}
			for _, detail := range f.details() {
				line(6, detail)
			}
		}
	}
	list("Changed images and scripts", v.Changed)
	list("Verified on kind", v.Held)
	if len(v.Tiles) > 0 {
		out.WriteString("\n")
	}
	for _, t := range v.Tiles {
		line(2, t.figure())
	}
	list("Readable", v.Readable)
	for _, l := range r.Upgrade.Text.Lists {
		list(l.Title, l.Items)
	}
	list("Not checked", v.NotChecked)
	list("Notes", v.Notes)
	list("The test pod differed from the next restart", v.TestPod)
	for _, l := range r.Upgrade.Text.Commands {
		l.writeCommands(out)
	}
	out.WriteString("\n")
	s.paint = Painter{} // a path stays on the line of its label
	if r.dir != "" {
		line(2, "Report:   "+filepath.Join(r.dir, HTMLFile))
	}
	if r.Upgrade.RollbackScript != "" {
		line(2, "Rollback: "+filepath.Join(r.dir, r.Upgrade.RollbackScript))
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// writeCommands does not indent the commands, because they can contain quoted line breaks.
func (l TextList) writeCommands(out *strings.Builder) {
	for i, command := range l.Items {
		if i == 0 {
			out.WriteString("\n  " + l.Title + ":\n")
		}
		if i == 0 || strings.HasPrefix(command, "# ") {
			out.WriteString("\n")
		}
		for text := range strings.SplitSeq(command, "\n") {
			out.WriteString(bounded.Printable(text) + "\n")
		}
	}
}

// writeUpgradeMarkdown writes the report of an upgrade for a pull request or a change ticket.
func writeUpgradeMarkdown(b *bytes.Buffer, r *Report) error {
	v := upgradeViewOf(r)
	list := func(heading string, items []string) { markdownList(b, heading, items) }
	fmt.Fprintf(b, "## %s: %s\n\n", EscapeMarkdown(v.Subject), v.Title+EscapeMarkdown(v.Coverage()))
	if where := r.Target.where(); where != "" {
		b.WriteString(EscapeMarkdown(where) + "\n\n")
	}
	b.WriteString(EscapeMarkdown(v.Lead) + "\n")
	list("", v.Reasons)
	for _, g := range v.Groups {
		fmt.Fprintf(b, "\n### %s\n", g.Title)
		for _, f := range g.Findings {
			list(fmt.Sprintf("\n**%s** (%s)\n", EscapeMarkdown(f.Problem), EscapeMarkdown(f.ID)), f.Observed)
			for _, detail := range f.details() {
				b.WriteString("\n" + EscapeMarkdown(detail) + "\n")
			}
		}
	}
	list("\n### Changed images and scripts\n", v.Changed)
	list("\n### Verified on kind\n", v.Held)
	list("\n### Impact\n", textsOf(v.Tiles, tile.figure))
	list("\n### Readable\n", v.Readable)
	if next := r.Upgrade.Next; len(next) > 0 {
		b.WriteString("\n### Next steps\n\n")
		for command := range strings.SplitSeq(strings.Join(next, "\n"), "\n") {
			b.WriteString("    " + bounded.Printable(command) + "\n") // no text can end an indented code block
		}
	}
	if script := r.Upgrade.RollbackScript; script != "" {
		fmt.Fprintf(b, "\n### Rollback\n\nThe script `%s` is in the directory of this report. %s\n", script, v.RollbackHelp())
	}
	list("\n### Not checked\n", v.NotChecked)
	list("\n### Notes\n", v.Notes)
	fmt.Fprintf(b, "\n%s passed in run %s.\n", english.Count(len(v.Passed), "check"), EscapeMarkdown(r.RunID))
	return nil
}
