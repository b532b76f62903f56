package bounded

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
)

// LongestLine is the usual line length limit, in bytes. The lines that vaultproof writes have a few hundred bytes,
// and a scrape of all metrics has tens of thousands.
const LongestLine = 1 << 20

// Line is one line of a stream.
type Line struct {
	Number int    // starts at 1
	Text   []byte // without the line ending; overwritten by the next line
	Cut    bool   // the line exceeds the limit, and Text is truncated
	Torn   bool   // the stream ended within the line, for example because the writer was killed
}

// Err returns an error if the line was truncated. Its message is meant to follow a prefix such as "line 3".
func (l Line) Err() error {
	if !l.Cut {
		return nil
	}
	return fmt.Errorf("exceeds the line length limit of %s: check that it is the right file", Size(int64(len(l.Text))))
}

// Lines yields the lines of r in constant memory, regardless of their length. A read error is yielded last, with the
// number of the line that it interrupted.
func Lines(r io.Reader, longest int) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		in := bufio.NewReaderSize(r, 64<<10)
		var long []byte // a line that does not fit into the reader's buffer
		for n := 1; ; n++ {
			text, err := in.ReadSlice('\n')
			if errors.Is(err, bufio.ErrBufferFull) {
				long = long[:0]
				for errors.Is(err, bufio.ErrBufferFull) {
					long = appendUpTo(long, text, longest+1)
					text, err = in.ReadSlice('\n')
				}
				long = appendUpTo(long, text, longest+1)
				text = long
			}
			ended := err == nil
			if !ended && !errors.Is(err, io.EOF) {
				yield(Line{Number: n}, err)
				return
			}
			if !ended && len(text) == 0 {
				return
			}
			text = bytes.TrimSuffix(text, []byte("\n"))
			line := Line{Number: n, Text: text[:min(len(text), longest)], Cut: len(text) > longest, Torn: !ended}
			if !yield(line, nil) || !ended {
				return
			}
		}
	}
}

// appendUpTo appends as much of more as fits within limit.
func appendUpTo(text, more []byte, limit int) []byte {
	return append(text, more[:min(len(more), limit-len(text))]...)
}

// EachJSON decodes each line of r and passes it to take. It ignores empty lines and a truncated last line. In errors,
// what names the stream, such as "the timeline", and noun names one value, such as "event".
func EachJSON[T any](r io.Reader, longest int, what, noun string, take func(T) error) error {
	for line, err := range Lines(r, longest) {
		if err != nil {
			return fmt.Errorf("reading %s at line %d: %w", what, line.Number, err)
		}
		if err := line.Err(); err != nil && !line.Torn {
			return fmt.Errorf("reading %s: line %d %w", what, line.Number, err)
		}
		if len(bytes.TrimSpace(line.Text)) == 0 {
			continue
		}
		var value T
		if err := json.Unmarshal(line.Text, &value); err == nil {
			if err := take(value); err != nil {
				return fmt.Errorf("reading %s at line %d: %w", what, line.Number, err)
			}
		} else if !line.Torn {
			return fmt.Errorf("reading %s: line %d is not a valid %s: %w", what, line.Number, noun, err)
		}
	}
	return nil
}
