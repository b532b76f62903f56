package report

import (
	"cmp"
	"regexp"
	"strings"
	"unicode/utf8"
)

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

// unbreakable matches a word with the spaces before it. A duration or a budget counts as one word.
var unbreakable = regexp.MustCompile(` *(?:(?:\(budget |≥ )?[\d.]+ (?:ms|s|min)\b[^ ]*|[^ ]+)`)

// Wrap breaks a line between words at the terminal's width, and indents the continuations. It keeps long words such as
// paths intact, and changes nothing without a terminal, so that logs can be searched.
func (p Painter) Wrap(line string, indent int) string {
	if p.width < 2*indent || !p.Redraws() {
		return line
	}
	var out strings.Builder
	column := 0
	for _, word := range unbreakable.FindAllString(line, -1) {
		if column > indent && column+utf8.RuneCountInString(word) > p.width {
			out.WriteByte('\n')
			column, word = 0, strings.Repeat(" ", indent)+strings.TrimLeft(word, " ")
		}
		out.WriteString(word)
		column += utf8.RuneCountInString(word)
	}
	return out.String()
}

// height returns how many rows the wrapped lines take. Without a terminal, it assumes 100 columns.
func (p Painter) height(lines []string) (rows int) {
	for line := range strings.SplitSeq(strings.Join(lines, "\n"), "\n") {
		rows += 1 + (utf8.RuneCountInString(line)-1)/cmp.Or(p.width, 100)
	}
	return rows
}
