package ops

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestLinesAcrossWrites(t *testing.T) {
	var got []string
	w := &lineWriter{inspect: func(line []byte) { got = append(got, string(line)) }}
	for _, part := range []string{"one nee", "dle here\n\nnothing\nneed", "le again\nthe last without an end"} {
		if n, err := io.WriteString(w, part); n != len(part) || err != nil {
			t.Fatalf("%d bytes written, error %v", n, err)
		}
	}
	w.end()
	w.end() // end is idempotent
	if want := []string{"one needle here", "", "nothing", "needle again", "the last without an end"}; !slices.Equal(got, want) {
		t.Errorf("lines %q, want %q", got, want)
	}
}

// TestVeryLongLine verifies that no match is missed and that the line is never buffered in full.
func TestVeryLongLine(t *testing.T) {
	longest := 0
	m := &lineMatcher{word: "needle"}
	w := &lineWriter{inspect: func(line []byte) {
		longest = max(longest, len(line))
		m.inspect(line)
	}}
	// The boundary between the first two chunks splits the word.
	_, _ = w.Write(bytes.Repeat([]byte("x"), maxLineBytes-2))
	_, _ = io.WriteString(w, "needle")
	for range 64 {
		_, _ = w.Write(bytes.Repeat([]byte("x"), maxLineBytes/4))
	}
	w.end()
	if len(m.lines) == 0 || longest > 2*maxLineBytes || cap(w.rest) > 4*maxLineBytes {
		t.Errorf("%d pieces mention the word, the longest piece has %d bytes, %d are held", len(m.lines), longest, cap(w.rest))
	}
}

func TestLineMatcherLimit(t *testing.T) {
	m := &lineMatcher{word: "needle"}
	w := &lineWriter{inspect: m.inspect}
	_, _ = io.WriteString(w, strings.Repeat("needle\nhay\n", 10*maxMatchingLines))
	if len(m.lines) != maxMatchingLines || m.lines[0] != "needle" {
		t.Errorf("%d lines are kept, want %d", len(m.lines), maxMatchingLines)
	}
}
