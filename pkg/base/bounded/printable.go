package bounded

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Printable returns text from input as one line that is safe to print. It escapes what an [Output] escapes, and also
// line breaks and tabs, which an Output cannot distinguish from those of the program.
func Printable(text string) string {
	var e escaper
	var out []byte
	for _, r := range text {
		switch r {
		case '\n':
			out, e = append(out, `\n`...), escaper{inText: true}
		case '\t':
			out = e.append(out, ' ')
		default:
			out = e.append(out, r)
		}
	}
	return string(out)
}

// Fprintf is [fmt.Fprintf] for a format that belongs to the program and arguments that may come from input. Each
// formatted argument is made [Printable].
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = printable{arg}
	}
	return fmt.Fprintf(w, format, safe...)
}

type printable struct{ value any }

func (p printable) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, Printable(fmt.Sprintf(fmt.FormatString(f, verb), p.value)))
}

// Output is a writer for a terminal or a CI log. It escapes control characters other than line feeds and tabs, format
// characters such as bidirectional overrides, and the commands that CI systems read from a log: "::" at the start of a
// line, and "##[" or "##vso[" anywhere. The escapes are those of JSON, so JSON keeps its meaning. An Output is safe for
// concurrent use.
type Output struct {
	to      io.Writer
	allowed []string

	mu      sync.Mutex
	escaper escaper
	partial []byte // a character that the next write completes
}

// NewOutput returns an Output that writes to w. It leaves the allowed terminal sequences unchanged if a single write
// contains them.
func NewOutput(w io.Writer, allowed ...string) *Output { return &Output{to: w, allowed: allowed} }

// Write implements [io.Writer].
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	out, rest := make([]byte, 0, len(p)), append(o.partial, p...)
	for utf8.FullRune(rest) {
		r, size := utf8.DecodeRune(rest)
		if i := o.allowedAt(rest); i >= 0 {
			out, size = append(out, o.allowed[i]...), len(o.allowed[i])
		} else {
			out = o.escaper.append(out, r)
		}
		rest = rest[size:]
	}
	o.partial = slices.Clone(rest)
	if _, err := o.to.Write(out); err != nil {
		return 0, err
	}
	return len(p), nil
}

// allowedAt returns the index of the allowed sequence that a text starts with, or -1.
func (o *Output) allowedAt(text []byte) int {
	if text[0] >= ' ' {
		return -1
	}
	return slices.IndexFunc(o.allowed, func(sequence string) bool { return bytes.HasPrefix(text, []byte(sequence)) })
}

// escaper escapes the last character of a CI command's prefix, so it never has to delay output.
type escaper struct {
	inText bool // the line has more than white space
	colon  bool // the line has only white space and one colon
	hashes int  // how many # precede the current word
}

func (e *escaper) append(out []byte, r rune) []byte {
	command := r == ':' && e.colon || r == '[' && e.hashes >= 2
	e.colon = r == ':' && !e.inText
	e.inText = r != '\n' && (e.inText || !unicode.IsSpace(r))
	if r == '#' {
		e.hashes++
	} else if e.hashes < 2 || !unicode.IsLetter(r) {
		e.hashes = 0
	}
	if !command && !isControl(r) {
		return utf8.AppendRune(out, r)
	}
	for _, unit := range utf16.AppendRune(nil, r) {
		out = fmt.Appendf(out, `\u%04x`, unit)
	}
	return out
}

// isControl reports whether a character can move, reorder or hide text. Emoji and some scripts require the joiners.
func isControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) && r != '\n' && r != '\t' && !unicode.Is(unicode.Join_Control, r)
}
