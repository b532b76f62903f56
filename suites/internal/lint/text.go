package lint

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/mitchellh/go-wordwrap"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// textWidth leaves room for the indentation in 120 columns. A fix of more than maxFixLines would hide the findings.
const textWidth, maxFixLines = 114, 45

// WriteText writes the result for a terminal. Each finding starts with FILE:LINE, which editors recognize.
func (r *Result) WriteText(w io.Writer) error {
	var out strings.Builder
	paint := report.PainterFor(w)
	wrapped := func(indent, text string) {
		fmt.Fprintf(&out, "%s%s\n", indent, strings.ReplaceAll(wordwrap.WrapString(text, textWidth), "\n", "\n      "))
	}
	wrapped("", r.subject())
	inList := false
	for _, f := range r.Findings {
		color := map[Severity]report.Verdict{Error: report.NotCertified, Warning: report.VerdictInconclusive, Accepted: report.VerdictPassed}[f.Severity]
		brief := !r.Verbose && (f.Cause == "" || f.Severity == Accepted || f.general() && f.Acceptance == "")
		if !brief || !inList {
			out.WriteString("\n")
		}
		// The path is not counted, so that a long one does not separate the position from the severity.
		wrapped(plain(f.Location.String())+": ", fmt.Sprintf("%s %s: %s", paint.Verdict(color, string(f.Severity)), f.Check, f.headline()))
		inList = brief
		if brief {
			continue
		}
		lines := f.details(r.Verbose || f.Acceptance != "")
		if r.Verbose || f.File == manifest.Stdin {
			lines = slices.Insert(lines, 0, f.place())
		}
		for _, line := range lines {
			wrapped("    ", line)
		}
	}
	if fix := r.chartFix(); r.Verbose || strings.Count(fix, "\n") <= maxFixLines {
		out.WriteString(fix)
	} else {
		out.WriteString("\nFix: add -v to print the values for HashiCorp's chart that fix these findings, ready to paste.\n")
	}
	for _, section := range r.coverage(r.Verbose) {
		fmt.Fprintf(&out, "\n%s:\n", section.title)
		for _, line := range section.lines {
			wrapped("    ", line)
		}
	}
	color := report.VerdictPassed
	if r.Verdict == Failed {
		color = report.NotCertified
	}
	wrapped("\n", paint.Verdict(color, r.word())+": "+r.summary())
	_, err := io.WriteString(w, out.String())
	return err
}

// WriteMarkdown writes the result for a pull request comment or a job summary.
func (r *Result) WriteMarkdown(w io.Writer) error {
	var out strings.Builder
	fmt.Fprintf(&out, "## vaultproof lint: %s\n\n%s\n\n%s\n", r.word(), escapeMarkdown(r.subject()), escapeMarkdown(r.summary()))
	if len(r.Findings) > 0 {
		out.WriteString("\n| Severity | Check | Location | Finding |\n| --- | --- | --- | --- |\n")
	}
	for _, f := range r.Findings {
		cell := "**" + escapeMarkdown(f.headline()) + "**"
		for _, line := range f.details(true) {
			cell += "<br>" + escapeMarkdown(line)
		}
		fmt.Fprintf(&out, "| %s | %s | %s<br>%s | %s |\n", f.Severity, escapeMarkdown(f.Check), escapeMarkdown(f.Location.String()), escapeMarkdown(f.place()), cell)
	}
	out.WriteString(strings.ReplaceAll(r.chartFix(), "\n", "\n    ")) // the input cannot end an indented code block
	for _, section := range r.coverage(r.Verbose) {
		fmt.Fprintf(&out, "\n<details><summary>%s</summary>\n\n", section.title)
		for _, line := range section.lines {
			fmt.Fprintf(&out, "- %s\n", escapeMarkdown(line))
		}
		out.WriteString("\n</details>\n")
	}
	_, err := io.WriteString(w, out.String())
	return err
}

func escapeMarkdown(text string) string { return report.EscapeMarkdown(plain(text)) }

func (r *Result) word() string { return strings.ToUpper(string(r.Verdict)) }

// subject describes the Vault in one line.
func (r *Result) subject() string {
	v, product := r.Vault, "Vault"
	if v.Product == target.ProductOpenBao {
		product = "OpenBao"
	}
	line := fmt.Sprintf("%s (%s): %s %s, %s, storage %s, seal %s", v.Object, v.Location, product, cmp.Or(v.Version, "of unknown version"),
		english.Count(v.Replicas, "replica"), cmp.Or(v.Storage, "unknown"), cmp.Or(v.Seal, "unknown"))
	if u := r.Upgrade; u != nil && u.From != u.To {
		line += fmt.Sprintf("; upgrade from %s to %s", cmp.Or(u.From, "unknown"), cmp.Or(u.To, "unknown"))
	}
	return plain(line)
}

func (r *Result) summary() string {
	var scope string
	if r.FailOn != "" {
		scope = fmt.Sprintf(" (--fail-on %s)", r.FailOn)
	}
	if r.OnlyIntroduced {
		scope += " (--only-introduced)"
	}
	if slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Introduced != nil }) {
		scope += fmt.Sprintf("; %d introduced by this change", len(slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return !f.introduced() })))
	}
	if slices.ContainsFunc(r.Findings, Finding.unseen) {
		scope += ". Vault's configuration was not seen in full"
	}
	if r.Upgrade != nil && r.Upgrade.Uncovered != "" {
		scope += ". The upgrade may have breaking changes that were not checked, because " + r.Upgrade.Uncovered
	}
	return fmt.Sprintf("%s, %s, %d accepted%s. Checks: %d passed, %d partly checked, %d not checked (-v has the details). To test the rest, run vaultproof certify --manifests.",
		english.Count(r.Count(Error), "error"), english.Count(r.Count(Warning), "warning"), r.Count(Accepted), scope,
		len(r.checksWith(Passed)), len(r.checksWith(Partial)), len(r.checksWith(NotChecked)))
}

func (f Finding) headline() string {
	if f.introduced() {
		return cmp.Or(f.Problem, f.Message) + " (introduced by this change)"
	}
	return cmp.Or(f.Problem, f.Message)
}

// place names the object, and the template that a user of the chart would look at.
func (l Location) place() string {
	if l.Template == "" {
		return plain(l.Object)
	}
	return plain(l.Object + ", from " + l.Template)
}

// details returns the lines that follow the headline of a finding. identify adds what an acceptance names.
func (f Finding) details(identify bool) (lines []string) {
	if f.Problem != "" {
		lines = append(lines, f.Message)
	}
	lines = append(lines, f.consequences(identify)...)
	if f.Cause != "" && identify {
		lines = append(lines, fmt.Sprintf("Risk: %s; %s", f.Risk, plain(f.source.Identity())))
	}
	if f.Acceptance != "" {
		lines = append(lines, report.Capitalized(f.Acceptance))
	}
	if f.Fix != "" && f.Severity != Accepted {
		lines = append(lines, "Fix: "+f.Fix)
	}
	return lines
}

// consequences returns a line for each related finding, and one for the blocked checks.
func (f Finding) consequences(identify bool) (lines []string) {
	for i, related := range f.Related {
		if repeats := func(other Finding) bool { return other.Message == related.Message }; repeats(f) || slices.ContainsFunc(f.Related[:i], repeats) {
			if identify {
				lines = append(lines, fmt.Sprintf("Also %s at %s (%s)", related.Check, plain(related.Location.String()), plain(related.source.Identity())))
			}
			continue // one message can have several causes
		}
		line := fmt.Sprintf("Also %s at %s: %s", related.Check, plain(related.Location.String()), related.Message)
		if !identify && related.Cause == f.Cause && related.CauseObject != f.CauseObject {
			line = strings.TrimSuffix(line, related.Message) + related.CauseObject
		} else if identify && related.source.BlockedBy == "" && !related.sameCause(f) { // it needs an acceptance of its own
			line += " (" + plain(related.source.Identity()) + ")"
		}
		lines = append(lines, line)
	}
	if len(f.Blocks) > 0 && identify {
		lines = append(lines, "Blocks "+strings.Join(f.Blocks, ", ")+".")
	}
	return lines
}

type section struct {
	title string
	lines []string
}

// coverage lists the notes and, if full is set, the checks without a finding.
func (r *Result) coverage(full bool) []section {
	return slices.DeleteFunc([]section{
		{"Passed", byReason(r.checksWith(Passed), "")},
		{"Partly checked; this requires a cluster", byReason(r.checksWith(Partial), "")},
		{"Not checked", byReason(r.checksWith(NotChecked), "requires a cluster")},
		{"Not applicable to this Vault", byReason(withoutReasons(r.checksWith(NotApplicable)), "")},
		{"Notes", r.Notes},
	}, func(s section) bool { return len(s.lines) == 0 || !full && s.title != "Notes" })
}

func withoutReasons(checks []Check) []Check {
	for i := range checks {
		checks[i].Reason = ""
	}
	return checks
}

// byReason returns one line for the checks that share a reason.
func byReason(checks []Check, otherwise string) (lines []string) {
	for len(checks) > 0 {
		reason := checks[0].Reason
		line := idsOf(slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Reason != reason }))
		if why := cmp.Or(reason, otherwise); why != "" {
			line += ": " + why
		}
		lines, checks = append(lines, line), slices.DeleteFunc(checks, func(c Check) bool { return c.Reason == reason })
	}
	return lines
}
