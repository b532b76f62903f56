package report

import (
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// ANSI codes of the colors.
const (
	red    = "31"
	green  = "32"
	yellow = "33"
)

// Painter colors verdicts and statuses. The zero value leaves text unchanged.
type Painter struct{ enabled bool }

// PainterFor returns a Painter that colors text only if w is a terminal, NO_COLOR is empty and TERM is not dumb.
func PainterFor(w io.Writer) Painter {
	file, ok := w.(interface{ Fd() uintptr })
	return Painter{ok && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && term.IsTerminal(int(file.Fd()))}
}

// Verdict returns text in the color of a verdict: green for success, red for not certified, and otherwise yellow.
func (p Painter) Verdict(v Verdict, text string) string {
	switch {
	case ExitCode(v) == 0:
		return p.paint(green, text)
	case v == NotCertified:
		return p.paint(red, text)
	}
	return p.paint(yellow, text)
}

// Line is [Line] with the mark and the ID of the check in the color of its status.
func (p Painter) Line(c Check) string {
	color := map[Status]string{Passed: green, Failed: red, Inconclusive: yellow}[c.Status]
	if c.blocked() {
		color = ""
	}
	head := markOf(c) + " " + c.ID
	return strings.Replace(Line(c), head, p.paint(color, head), 1)
}

func (p Painter) paint(color, text string) string {
	if !p.enabled || color == "" {
		return text
	}
	return "\x1b[" + color + "m" + text + "\x1b[0m"
}
