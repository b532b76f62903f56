package timeline

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Log collects events from many goroutines, keeps them in memory and writes each one to a stream immediately.
// The zero value has no stream.
type Log struct {
	mu     sync.Mutex
	out    io.Writer
	err    error // the first failure to write; nothing is written after it
	closed bool
	events []Event
}

// New returns a Log that writes newline-delimited JSON to w. A nil w keeps
// the events in memory only.
func New(w io.Writer) *Log {
	return &Log{out: w}
}

// Append records an event. It never fails a run: if the stream cannot be written, for example because the disk is full,
// events are still kept in memory and Close returns the error. An event without a time gets the current time. Events
// after Close are dropped.
func (l *Log) Append(e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if e.At.IsZero() {
		e.At = time.Now()
	}
	l.events = append(l.events, e)
	if l.out == nil || l.err != nil {
		return
	}
	line, err := json.Marshal(e)
	if err == nil {
		// One write per event, so that a killed process truncates at most the last line.
		_, err = l.out.Write(append(line, '\n'))
	}
	if err != nil {
		l.err = fmt.Errorf("writing the timeline: %w", err)
	}
}

// Events returns a copy of all events so far, sorted by time.
func (l *Log) Events() []Event {
	l.mu.Lock()
	events := slices.Clone(l.events)
	l.mu.Unlock()
	Sort(events)
	return events
}

// Since returns a sorted copy of the events needed to evaluate the period that starts at from: the operations due at or
// after it, and all events of other kinds, because a state holds from its last change. A long run has too many operations
// to copy them all for each fault.
func (l *Log) Since(from time.Time) []Event {
	var events []Event
	l.mu.Lock()
	for i := range l.events {
		if e := &l.events[i]; e.Kind != Operation || !e.At.Before(from) {
			events = append(events, *e)
		}
	}
	l.mu.Unlock()
	Sort(events)
	return events
}

// Next returns the events of a kind that were appended from a position on, and the position for the next call. The
// first position is 0.
func (l *Log) Next(position int, kind Kind) (events []Event, next int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.events[position:] {
		if e.Kind == kind {
			events = append(events, e)
		}
	}
	return events, len(l.events)
}

// Operations counts the operations that were due in [from, to).
func (l *Log) Operations(from, to time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for i := range l.events {
		if e := &l.events[i]; e.Kind == Operation && !e.At.Before(from) && e.At.Before(to) {
			n++
		}
	}
	return n
}

// Close ends the log and closes the stream if it can be closed. It returns
// the first error of writing or closing. Closing twice is harmless.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	if c, ok := l.out.(io.Closer); ok {
		if err := c.Close(); err != nil && l.err == nil {
			l.err = fmt.Errorf("closing the timeline: %w", err)
		}
	}
	return l.err
}

// Read reads a stream that a Log wrote and sorts it by time. It ignores a last line that a killed process truncated. An
// invalid line anywhere else is an error that names the line.
func Read(r io.Reader) ([]Event, error) {
	var events []Event
	if err := Scan(r, func(e Event) { events = append(events, e) }); err != nil {
		return nil, err
	}
	Sort(events)
	return events, nil
}

// Scan reads a stream as Read does, and passes each event to take in the order written. Use it when not all events need to
// be kept. A line of more than 1 MiB is an error.
func Scan(r io.Reader, take func(Event)) error {
	return bounded.EachJSON(r, bounded.LongestLine, "the timeline", "event", func(e Event) error {
		take(e)
		return nil
	})
}
