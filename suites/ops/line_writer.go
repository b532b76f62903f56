package ops

import "bytes"

const (
	// maxLineBytes bounds memory use for input without newlines. Vault's audit records and log lines are far shorter.
	maxLineBytes = 1 << 20
	// overlap is the number of bytes that consecutive chunks of a long line share, so that no match is split.
	overlap = 4 << 10
)

// lineWriter passes each line to look, and splits long lines into chunks. look must not retain the slice.
type lineWriter struct {
	inspect func(line []byte)
	rest    []byte // incomplete line
	total   int64  // the number of bytes written
}

// Write implements io.Writer.
func (w *lineWriter) Write(p []byte) (int, error) {
	written := len(p)
	w.total += int64(written)
	for {
		head, tail, ended := bytes.Cut(p, []byte("\n"))
		if ended && len(w.rest) == 0 {
			w.inspect(head)
			p = tail
			continue
		}
		w.rest = append(w.rest, head...)
		if ended {
			w.inspect(w.rest)
			w.rest, p = w.rest[:0], tail
			continue
		}
		if len(w.rest) > maxLineBytes {
			w.inspect(w.rest)
			w.rest = w.rest[:copy(w.rest, w.rest[len(w.rest)-overlap:])]
		}
		return written, nil
	}
}

// end flushes the last line.
func (w *lineWriter) end() {
	if len(w.rest) > 0 {
		w.inspect(w.rest)
		w.rest = w.rest[:0]
	}
}

// maxMatchingLines limits the number of lines that lineMatcher keeps.
const maxMatchingLines = 64

// lineMatcher collects the first lines that contain a word.
type lineMatcher struct {
	word  string
	lines []string
}

func (m *lineMatcher) inspect(line []byte) {
	if len(m.lines) < maxMatchingLines && bytes.Contains(line, []byte(m.word)) {
		m.lines = append(m.lines, string(line))
	}
}
