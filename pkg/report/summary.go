package report

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// screenLines is the height of the summary. With a run's progress line and its error, the output has 50 lines.
const screenLines = 48

// leastDetailLines is the room for observations and fixes, even if the summary then exceeds screenLines.
const leastDetailLines = 10

// Summary writes one screen of results: the verdict, the risks by their [Consequence], what was not tested, the promises,
// the outages, and the paths of the files if r was written or loaded. It names every finding and note, and omits the
// details that do not fit. Without a terminal, it wraps at 100 columns.
func Summary(w io.Writer, r *Report) error {
	if r.Upgrade != nil {
		return upgradeSummary(w, upgradeViewOf(r).brief(), PainterFor(w).Wrapping())
	}
	s := summary{Report: r, explanation: explain(r)}
	s.fit()
	return s.print(w, PainterFor(w).Wrapping())
}

// VerboseSummary is like [Summary], but omits nothing. It wraps only on a terminal, so that logs can be searched.
func VerboseSummary(w io.Writer, r *Report) error {
	if r.Upgrade != nil {
		return upgradeSummary(w, upgradeViewOf(r), PainterFor(w))
	}
	s := summary{Report: r, explanation: explain(r), verbose: true}
	s.findings = newFindingList(s.Findings, allObservations)
	s.notes = textsOf(slices.Concat(s.Notes, s.Inapplicable), reasonText.full)
	s.adapted = textsOf(r.Substitutions, Substitution.String)
	return s.print(w, PainterFor(w))
}

// summary is the content of a run's summary.
type summary struct {
	*Report
	explanation
	verbose        bool
	findings       findingList
	notes, adapted []string
}

// fit selects the details of the findings for one screen, and then expands the notes if they still fit.
func (s *summary) fit() {
	// The line on what was not tested replaces these. Any other reason may end with a fix that no finding has.
	covered := exempt(s.judged())
	if s.Verdict == NotCertified {
		explained := *s.judged()
		explained.Checks = without(explained.Checks, func(c Check) bool { return !c.Denied && !s.judged().has(c.BlockedBy, Failed) })
		covered = append(covered, withoutResult(&explained)...)
	}
	isCovered := func(reason reasonText) bool { return slices.Contains(covered, reason.full()) }
	s.Others = without(s.Others, isCovered)
	notes := without(s.Notes, isCovered)
	s.notes = textsOf(notes, func(note reasonText) string { return note.Head })
	if n := len(s.Substitutions); n > 0 {
		s.adapted = []string{"see the page for " + english.Count(n, "adaptation")}
	}
	headlines := heightOf(newFindingList(s.Findings, headlineOnly).write)
	s.findings = fitFindings(s.Findings, max(screenLines-heightOf(s.write)-1, headlines+leastDetailLines))
	expand := func(rows *[]string, all []string) {
		short := *rows
		*rows = all
		if heightOf(s.write) > screenLines {
			*rows = short
		}
	}
	expand(&s.notes, textsOf(notes, reasonText.full))
	expand(&s.adapted, textsOf(s.Substitutions, Substitution.String))
}

func (s *summary) print(w io.Writer, paint Painter) error {
	out := screen{paint: paint}
	s.write(&out)
	_, err := io.WriteString(w, out.text.String())
	return err
}

func (s *summary) write(out *screen) {
	out.paragraph(s.writeVerdict)
	out.paragraph(s.findings.write)
	out.paragraph(s.writeUntested)
	if s.detailed() {
		out.paragraph(s.writePromises)
		out.paragraph(s.writeFaults)
	}
	out.paragraph(s.writeRun)
}

// detailed reports whether the summary lists the promises, and describes the Vault. Without faults, they add little to
// the verdict and the findings.
func (s *summary) detailed() bool { return s.verbose || len(s.Faults) > 0 }

func (s *summary) writeVerdict(out *screen) {
	title := strings.ToUpper(s.Verdict.form().title)
	line := "  " + s.WithScope(title)
	if out.paint.Redraws() { // scripts read this line
		line = out.paint.Wrap(line, 6)
	}
	out.text.WriteString(strings.Replace(line, title, out.paint.Verdict(s.Verdict, title), 1) + "\n")
	for _, reason := range s.Others {
		out.line(6, "    - %s", reason.Head)
	}
	for _, text := range s.qualifications() {
		out.line(6, "    %s", text)
	}
}

func (s *summary) writeUntested(out *screen) {
	items := s.explanation.Untested
	if s.verbose {
		items = slices.Concat(items, s.explanation.Limits, s.Samples())
	}
	if len(items) > 0 {
		out.line(2, "  Not tested:")
	}
	for _, item := range items {
		out.marked(marks[Skipped], "", 6, item)
	}
}

func (s *summary) writePromises(out *screen) {
	for _, p := range s.explanation.Promises {
		out.marked(p.Mark(), statusColors[p.Status], 15, fmt.Sprintf("%-9s  %s", p.Name, p.Text))
		if s.verbose {
			for _, place := range p.OutOfReach {
				out.line(17, "%15s- %s", "", place)
			}
		}
	}
}

func (s *summary) writeFaults(out *screen) {
	for _, row := range faultTable(s.Faults) {
		out.line(24, "  %s", row)
	}
	for _, row := range slices.Concat(diagnosisLines(s.Report), s.AlertLines()) {
		out.line(13, "  %s", row)
	}
}

func (s *summary) writeRun(out *screen) {
	out.section("notes", s.notes...)
	out.section("adapted", s.adapted...)
	if vault := s.Target.vault(); vault != "" && s.detailed() {
		out.section("vault", vault)
	}
	if s.Target.Size != nil && s.detailed() {
		out.section("size", s.Target.Size.String())
	}
	took := headingOf(s.Report).Duration
	out.section("checks", fmt.Sprintf("%s (profile %s, seed %d, %s)", s.tallyOf(s.counted()), s.Profile, s.Seed, took))
	if waits := waitsOf(s.Checks); waits != "" && s.detailed() {
		out.section("waited", waits)
	}
	if s.verbose || s.dir == "" {
		out.section("run", s.RunID)
	}
	if s.dir == "" {
		return
	}
	fixes := textsOf(FixFiles(s.FixValues, s.FixObjects), func(f FixFile) string { return f.Name })
	if len(fixes) > 0 {
		out.section("helm fix", shortPath(filepath.Join(s.dir, english.List(fixes))))
	}
	out.section("page", shortPath(filepath.Join(s.dir, HTMLFile)))
}

// shortPath makes a path below the working directory relative.
func shortPath(path string) string {
	dir, err := os.Getwd()
	if err != nil {
		return path
	}
	return strings.TrimPrefix(path, dir+string(filepath.Separator))
}
