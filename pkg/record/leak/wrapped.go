package leak

import (
	"bytes"
	"io"
)

// minLine is the shortest supported wrapping width, in characters.
const minLine = 4

// findWrapped finds text wrapped to narrow lines: two lines of one word each, of which the second is no longer than the
// first. Lines of minRun or more characters need no joining, because one of them holds a long enough part of a secret.
func findWrapped(text []byte, from, limit int) int {
	for from < limit {
		// The text extends lookahead bytes beyond limit, so a short line is complete.
		length := bytes.IndexByte(text[from:min(limit+lookahead, len(text))], '\n')
		if length < 0 {
			length = len(text) - from
		}
		if length < minRun+maxIndent && (from == 0 || text[from-1] == '\n') {
			first, after := word(text[from:min(from+lookahead, len(text))])
			second, _ := word(after)
			if len(first) >= minLine && len(second) > 0 && len(second) <= len(first) {
				return from
			}
		}
		from += length + 1
	}
	return limit
}

// word returns the only word on the first line of text, and the text after that line. It returns nil if the line has
// another word or the word is long.
func word(text []byte) (only, after []byte) {
	start := 0
	for start < len(text) && (text[start] == ' ' || text[start] == '\t') {
		start++
	}
	end := start
	for end < len(text) && text[end] > ' ' {
		end++
		if end-start >= minRun {
			return nil, nil
		}
	}
	next := end
	for next < len(text) && (text[next] == ' ' || text[next] == '\t' || text[next] == '\r') {
		next++
	}
	if next == len(text) {
		return text[start:end], nil
	}
	if text[next] != '\n' {
		return nil, nil
	}
	return text[start:end], text[next+1:]
}

func openWrapped(t tap) (content, error) {
	return content{Reader: &joined{tap: t}, name: "wrapped lines"}, nil
}

// joined concatenates one-word lines of equal length. The last line may be shorter.
type joined struct {
	tap
	width int // of the lines
	line  []byte
	ended bool
}

// Read implements io.Reader.
func (j *joined) Read(p []byte) (int, error) {
	if len(j.line) == 0 && !j.ended {
		j.advance()
	}
	if len(j.line) == 0 {
		return 0, io.EOF
	}
	n := copy(p, j.line)
	j.line = j.line[n:]
	return n, nil
}

// advance reads the next line, if it continues the wrapped text.
func (j *joined) advance() {
	ahead := j.peek()
	ahead = ahead[:min(lookahead, len(ahead))]
	line, after := word(ahead)
	if j.width == 0 {
		j.width = len(line)
	}
	if len(line) == 0 || len(line) > j.width {
		j.ended = true
		return
	}
	j.ended = len(line) < j.width
	j.line = append(j.line[:0], line...)
	j.searched += len(ahead) - len(after)
}
