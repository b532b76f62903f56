package cli

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/mitchellh/go-wordwrap"
)

const (
	paragraphWidth = 98
	tableWidth     = 120
	columnGap      = "  "
	// readableWidth is the narrowest column in which a sentence is still easy to read.
	readableWidth = 24
)

// wrap breaks a paragraph into lines that fit a terminal.
func wrap(paragraph string) string {
	return wordwrap.WrapString(strings.Join(strings.Fields(paragraph), " "), paragraphWidth)
}

// table has rows with the same number of cells. The cells may contain any text from the cluster.
type table [][]string

func (t *table) add(cells ...string) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = oneLine(cell)
	}
	*t = append(*t, row)
}

func (t table) String() string { return strings.Join(t.rows(), "") }

// rows returns the lines of each row, aligned and at most tableWidth wide. A long cell continues in its own column.
func (t table) rows() []string {
	widths := t.widths()
	rows := make([]string, len(t))
	for r, row := range t {
		var lines [][]string
		for column, cell := range row {
			for i, part := range wrapCell(cell, widths[column]) {
				if i == len(lines) {
					lines = append(lines, make([]string, len(row)))
				}
				lines[i][column] = part
			}
		}
		for _, parts := range lines {
			for column, part := range parts {
				parts[column] = fmt.Sprintf("%-*s", widths[column], part)
			}
			rows[r] += strings.TrimRight(strings.Join(parts, columnGap), " ") + "\n"
		}
	}
	return rows
}

// widths narrows the widest column until the table fits. Columns that can break between words go first, so that names
// stay intact and can be copied.
func (t table) widths() []int {
	widths := make([]int, len(t[0]))
	intact := slices.Repeat([]int{readableWidth}, len(widths))
	for _, row := range t {
		for column, cell := range row {
			widths[column] = max(widths[column], min(utf8.RuneCountInString(cell), tableWidth))
			for word := range strings.FieldsSeq(cell) {
				intact[column] = max(intact[column], utf8.RuneCountInString(word))
			}
		}
	}
	excess := len(columnGap)*(len(widths)-1) - tableWidth
	for _, width := range widths {
		excess += width
	}
	for ; excess > 0; excess-- {
		narrow := -1
		for column, width := range widths {
			if width > intact[column] && (narrow < 0 || width > widths[narrow]) {
				narrow = column
			}
		}
		if narrow < 0 {
			narrow = slices.Index(widths, slices.Max(widths))
		}
		widths[narrow]--
	}
	return widths
}

// wrapCell breaks text between words, and splits a word that exceeds the width.
func wrapCell(text string, width int) []string {
	var parts []string
	for line := range strings.Lines(wordwrap.WrapString(text, uint(width))) {
		for part := range slices.Chunk([]rune(strings.TrimSuffix(line, "\n")), width) {
			parts = append(parts, string(part))
		}
	}
	return parts
}
