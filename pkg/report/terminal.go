package report

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// ANSI codes of the colors.
const (
	red    = "31"
	green  = "32"
	yellow = "33"
)

var statusColors = map[Status]string{Passed: green, Failed: red, Inconclusive: yellow}

// Painter colors verdicts and statuses, and fits lines to a terminal. The zero value leaves text unchanged.
type Painter struct {
	enabled bool // colors are allowed
	width   int  // 0 without a terminal
	wraps   bool // lines are wrapped without a terminal too
}

// PainterFor returns a Painter that changes text only if w is a terminal and TERM is not dumb. NO_COLOR disables colors.
func PainterFor(w io.Writer) Painter {
	file, ok := w.(interface{ Fd() uintptr })
	if !ok || os.Getenv("TERM") == "dumb" {
		return Painter{}
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return Painter{}
	}
	return Painter{enabled: os.Getenv("NO_COLOR") == "", width: cmp.Or(width, 80)}
}

// Verdict returns text in the color of a verdict: green for success, red for not certified, and otherwise yellow.
func (p Painter) Verdict(v Verdict, text string) string {
	return p.paint(statusColors[v.form().status], text)
}

// Line is [Line], wrapped, with the mark and the ID of the check in the color of its status.
func (p Painter) Line(c Check) string {
	color := statusColors[c.Status]
	if c.blocked() {
		color = ""
	}
	head := markOf(c) + " " + c.ID
	return strings.Replace(p.Wrap(Line(c), textColumn), head, p.paint(color, head), 1)
}

func (p Painter) paint(color, text string) string {
	if !p.enabled || color == "" {
		return text
	}
	return "\x1b[" + color + "m" + text + "\x1b[0m"
}

// referenceWidth is the width of wrapped output without a terminal. The summary also selects its content for this width,
// so that it is the same on every terminal.
const referenceWidth = 100

// Wrapping returns a Painter that also wraps lines without a terminal, at 100 columns.
func (p Painter) Wrapping() Painter {
	p.wraps = true
	return p
}

// Redraws reports whether the output is a terminal that can update a line in place.
func (p Painter) Redraws() bool { return p.width > 0 }

// Status returns the text that replaces the terminal's current line, or "" without a terminal. It shortens line,
// because a wrapped one could not be erased.
func (p Painter) Status(line string) string {
	if !p.Redraws() {
		return ""
	}
	if runes := []rune(line); len(runes) >= p.width {
		line = string(runes[:max(p.width-2, 0)]) + "…"
	}
	return "\r\x1b[K" + line
}

// unbreakable matches a word with the spaces before it. A duration, a budget or a short quoted command counts as one
// word.
var unbreakable = regexp.MustCompile(" *(?:`\\w[^`]{0,60}`[^ ]*|" + `(?:\(budget |≥ )?[\d.]+ (?:ms|s|min)\b[^ ]*|[^ ]+)`)

// Wrap breaks a line between words at the terminal's width, and indents the continuations. It keeps long words such as
// paths intact, and by default changes nothing without a terminal, so that logs can be searched.
func (p Painter) Wrap(line string, indent int) string {
	width := cmp.Or(p.width, referenceWidth)
	if width < 2*indent || !p.Redraws() && !p.wraps {
		return line
	}
	var out strings.Builder
	column := 0
	for _, word := range unbreakable.FindAllString(line, -1) {
		if column > indent && column+utf8.RuneCountInString(word) > width {
			out.WriteByte('\n')
			column, word = 0, strings.Repeat(" ", indent)+strings.TrimLeft(word, " ")
		}
		out.WriteString(word)
		column += utf8.RuneCountInString(word)
	}
	return out.String()
}

// screen collects the wrapped lines of a summary.
type screen struct {
	paint Painter
	text  strings.Builder
}

// line adds a redacted line. indent applies to its continuations.
func (s *screen) line(indent int, format string, args ...any) {
	s.text.WriteString(s.wrap(indent, fmt.Sprintf(format, args...)) + "\n")
}

// marked adds a line that starts with a colored symbol.
func (s *screen) marked(mark, color string, indent int, text string) {
	s.text.WriteString(strings.Replace(s.wrap(indent, "  "+mark+" "+text), mark, s.paint.paint(color, mark), 1) + "\n")
}

// section adds rows under one label.
func (s *screen) section(label string, rows ...string) {
	for _, row := range rows {
		s.line(13, "  %-8s %s", label, row)
		label = ""
	}
}

// paragraph adds a blank line and what write adds, unless that is nothing.
func (s *screen) paragraph(write func(*screen)) {
	part := screen{paint: s.paint}
	write(&part)
	if part.text.Len() > 0 {
		s.text.WriteString("\n" + part.text.String())
	}
}

func (s *screen) wrap(indent int, text string) string {
	return s.paint.Wrap(bounded.Printable(string(Redact([]byte(text)))), indent)
}

// heightOf returns how many lines write adds at the reference width.
func heightOf(write func(*screen)) int {
	s := screen{paint: Painter{}.Wrapping()}
	write(&s)
	return strings.Count(s.text.String(), "\n")
}
