package report

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/english"
)

// tally counts checks by result.
type tally struct {
	Passed, Failed, Skipped, Inconclusive, All int
	// Inapplicable counts the checks that do not apply to the target. They are not included in Skipped.
	Inapplicable int
	// Blocked counts the checks whose result follows from another check's. They are in no other count.
	Blocked int
}

func tallyOf(checks []Check) tally {
	var t tally
	for _, c := range checks {
		t.All++
		switch {
		case c.Status == Passed:
			t.Passed++
		case c.blocked():
			t.Blocked++
		case c.Status == Failed:
			t.Failed++
		case !c.applicable():
			t.Inapplicable++
		case c.Status == Skipped:
			t.Skipped++
		default:
			t.Inconclusive++
		}
	}
	return t
}

// Asked counts the checks that apply to the target.
func (t tally) Asked() int { return t.All - t.Inapplicable }

// String lists the nonzero counts, such as "12 passed, 1 failed".
func (t tally) String() string {
	if t.All == 0 {
		return "no check was run"
	}
	return countsOf([]counted{
		{t.Passed, "passed"}, {t.Failed, "failed"}, {t.Blocked, Blocked}, {t.Inconclusive, "inconclusive"}, {t.Skipped, "skipped"}, {t.Inapplicable, NotApplicable},
	})
}

type counted struct {
	n    int
	word string
}

func nouns(n int, noun string) counted { return counted{n, english.Plural(n, noun, noun+"s")} }

// countsOf lists the counts that are not zero.
func countsOf(all []counted) string {
	var parts []string
	for _, part := range all {
		if part.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.n, part.word))
		}
	}
	return strings.Join(parts, ", ")
}

// title returns the verdict's display name.
func (v Verdict) title() string {
	switch v {
	case Certified:
		return "Certified"
	case NotCertified:
		return "Not certified"
	case VerdictPassed:
		return "Passed"
	case Infrastructure:
		return "No verdict"
	default:
		return "Inconclusive"
	}
}

// screenLines is the height above which the summary only counts its notes and warnings.
const screenLines = 40

// Summary writes the results for a terminal: the verdict with its reasons and the next step, the promises, the
// categories, the outages, the notes and counts, and the path of the page if r was written or loaded.
func Summary(w io.Writer, r *Report) error {
	if r.Upgrade != nil {
		return upgradeSummary(w, r)
	}
	var lines []string
	write := func(text string) { lines = append(lines, text) }
	paint, indent := PainterFor(w), 6 // of the continuations of a wrapped line
	line := func(format string, args ...any) {
		write(paint.Wrap(bounded.Printable(string(Redact(fmt.Appendf(nil, format, args...)))), indent))
	}
	// section writes rows under one label.
	section := func(label string, rows ...string) {
		for _, row := range rows {
			line("  %-8s %s", label, row)
			label = ""
		}
	}
	e := explain(r)
	line("")
	title := strings.ToUpper(r.Verdict.title())
	write(strings.Replace(paint.Wrap("  "+r.WithScope(title), indent), title, paint.Verdict(r.Verdict, title), 1))
	for _, row := range e.reasonLines() {
		line("    %s", row)
	}
	if e.NextStep != "" {
		line("    Next step: %s", e.NextStep)
	}
	for _, kill := range e.OOMKills {
		line("    Out of memory: %s", kill)
	}
	for _, slowdown := range e.Slowdowns {
		line("    Slower: %s", slowdown)
	}
	for _, condition := range e.Conditions {
		line("    Condition: %s", condition)
	}
	for _, group := range e.LeftOut {
		line("    Left out: %s", group)
	}
	line("")
	for _, p := range e.Promises {
		text := paint.Wrap(fmt.Sprintf("  %s %-9s  %s", p.Mark(), p.Name, p.Text), 15)
		write(strings.Replace(text, p.Mark(), paint.paint(statusColors[p.Status], p.Mark()), 1))
	}
	if len(e.Promises) > 0 {
		line("")
	}
	indent = 24
	for _, c := range e.Categories {
		line("%s", strings.TrimRight(fmt.Sprintf("  %-11s %-13s %s", c.Name, c.Result, c.Counts), " "))
	}
	line("")
	for _, row := range faultTable(r.Faults) {
		line("  %s", row)
	}
	indent = 13
	for _, row := range diagnosisLines(r) {
		line("  %s", row)
	}
	notes := append(e.Tolerated, textsOf(e.Notes, func(note reasonText) string { return note.Head })...)
	if len(e.Inapplicable) == 1 {
		notes = append(notes, e.Inapplicable[0].Head)
	} else if len(e.Inapplicable) > 1 {
		notes = append(notes, "The report lists the checks that do not apply to this Vault, with the reasons.")
	}
	from := len(lines)
	section("notes", notes...)
	section("warnings", textsOf(r.Warnings(), func(w Warning) string { return w.Check + ": " + first(w.Text) })...)
	section("coverage", r.Samples()...)
	section("adapted", textsOf(r.Substitutions, Substitution.String)...)
	to := len(lines)
	section("checks", tallyOf(r.Checks).String())
	if vault := r.Target.vault(); vault != "" {
		section("vault", vault)
	}
	if r.Target.Size != nil {
		section("size", r.Target.Size.String())
	}
	line("  run      %s, profile %s, seed %d, %s", r.RunID, r.Profile, r.Seed, span(r.Ended.Sub(r.Started).Seconds()*1000))
	if r.dir != "" {
		line("  page     %s", filepath.Join(r.dir, HTMLFile))
	}
	line("")
	if to > from+1 && paint.height(lines) > screenLines {
		lines = slices.Replace(lines, from, to, "  omitted  see the page for "+countsOf([]counted{
			nouns(len(notes), "note"), nouns(len(r.Warnings()), "warning"),
			nouns(len(r.Samples()), "sampled check"), nouns(len(r.Substitutions), "adaptation"),
		}))
	}
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
	return err
}

func textsOf[T any](all []T, text func(T) string) (texts []string) {
	for _, one := range all {
		texts = append(texts, text(one))
	}
	return texts
}

// vault names the version and the build that were tested, as far as they are known.
func (t Target) vault() string {
	if t.VaultVersion == "" || t.VaultBuild == "" {
		return t.VaultVersion + t.VaultBuild
	}
	return t.VaultVersion + ", " + t.VaultBuild
}

// where names the cluster and the namespace, as far as they are known.
func (t Target) where() string {
	var parts []string
	if t.Cluster != "" {
		parts = append(parts, "cluster "+t.Cluster)
	}
	if t.Namespace != "" {
		parts = append(parts, "namespace "+t.Namespace)
	}
	return capitalized(strings.Join(parts, ", "))
}

// span formats a duration in milliseconds for display: 340 ms, 2.31 s, 1 min 12 s.
func span(ms float64) string {
	switch {
	case ms < 0:
		return "−" + span(-ms)
	case ms < 9.95:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", ms), ".0") + " ms"
	case ms < 999.5:
		return fmt.Sprintf("%.0f ms", ms)
	case ms < 59_950:
		return strings.TrimSuffix(fmt.Sprintf("%.2f", ms/1000), ".00") + " s"
	default:
		s := int(ms/1000 + 0.5)
		if s >= 3600 {
			return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
		}
		return fmt.Sprintf("%d min %d s", s/60, s%60)
	}
}
