package report

import (
	"cmp"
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
