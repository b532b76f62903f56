package leak

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

const (
	// chunk is the read size in bytes, which fits into a core's cache. The same amount of a container is retained in
	// case it turns out to be a false match.
	chunk = 128 << 10
	// initialBuffer is the initial buffer size in bytes. Most containers hold no more.
	initialBuffer = 16 << 10
	// behind is how many bytes are retained before looked, because some decoders read slightly past their input.
	behind = 16
	// lookahead is how many bytes after the start of a container are buffered when it is examined.
	lookahead = 256
	// maxIdle is how many consecutive empty reads are tolerated.
	maxIdle = 100
)

// search is one pass over one input, including all containers in it.
type search struct {
	*Scanner
	found    []Match
	seen     map[key]bool
	expanded int64              // decompressed bytes so far
	free     []*layer           // released layers, for reuse
	matched  map[formMatch]bool // complete matches, recorded for the positive control; may be nil
	shapes   *[]Shape           // collects the shapes; nil if the pass ignores them
}

// key deduplicates findings: only the first with each key is kept.
type key struct {
	needle, encoding, within string
	truncated                bool
}

func (s *search) add(f Match) {
	k := key{f.Needle, f.Encoding, f.Within, f.Truncated}
	if !s.seen[k] {
		s.seen[k] = true
		s.found = append(s.found, f)
	}
}

// scan is like Scan, but includes the findings of the positive control. It records complete matches in matched, unless
// that is nil.
func (s *Scanner) scan(r io.Reader, matched map[formMatch]bool) ([]Match, error) {
	return (&search{Scanner: s, seen: map[key]bool{}, matched: matched}).read(r)
}

// read performs the pass.
func (s *search) read(r io.Reader) ([]Match, error) {
	l := newLayer(s, r)
	err := l.run()
	l.release()
	for _, done := range s.free {
		done.search = nil
		layers.Put(done)
	}
	slices.SortStableFunc(s.found, func(a, b Match) int { return cmp.Compare(a.Offset, b.Offset) })
	if err != nil {
		return s.found, fmt.Errorf("reading the input to scan: %w", err)
	}
	return s.found, nil
}

// layer is one stream of bytes: the input, or the content of a container in it. It searches the bytes as it reads them,
// and then looks for containers. A container is opened in place: its decoder continues reading from this layer, so each
// nesting level needs only one buffer.
type layer struct {
	*search
	source io.Reader
	within string // names the enclosing containers; empty for the input
	origin int64  // offset of the outermost container in the input
	depth  int

	buffer   []byte
	base     int64 // offset of the buffer in the stream
	sampled  int   // the next step of the search, in buffer
	shaped   int   // up to here shapes were searched for, in buffer
	searched int   // up to here containers were searched for, in buffer
	mark     int   // start of the current container in buffer; -1 if it is no longer buffered
	err      error // why there is no more to read
	finders  []finder
	last     []match // the latest match of each needle that was seen
	matches  []match // scratch space
}

// layers pools the layers of earlier searches, because most containers are small. A search also reuses its own released
// layers.
var layers = sync.Pool{New: func() any { return new(layer) }}

func newLayer(pass *search, source io.Reader) *layer {
	var l *layer
	if last := len(pass.free) - 1; last >= 0 {
		l, pass.free = pass.free[last], pass.free[:last]
	} else {
		l = layers.Get().(*layer)
	}
	buffer := l.buffer
	if cap(buffer) == 0 {
		buffer = make([]byte, 0, initialBuffer)
	}
	*l = layer{
		search: pass, source: source, buffer: buffer[:0], mark: -1,
		finders: pass.appendFinders(l.finders[:0]), last: l.last[:0], matches: l.matches[:0],
	}
	return l
}

// size returns the full size of the buffer, which it reaches unless the source is shorter.
func (l *layer) size() int { return 2*chunk + 2*(l.index.longest+gram) + lookahead }

func (l *layer) release() {
	l.source = nil
	l.free = append(l.free, l)
}

// run searches the stream to its end.
func (l *layer) run() error {
	for {
		l.openContainers()
		if !l.fill() {
			break
		}
	}
	if errors.Is(l.err, io.EOF) {
		return nil
	}
	return l.err
}

// fill reads more data and searches it. It returns false if there was nothing left.
func (l *layer) fill() bool {
	if l.err != nil {
		return false
	}
	// Retain the bytes that a match may extend back to, and those that may be examined again.
	if l.searched-l.mark > chunk {
		l.mark = -1
	}
	drop := min(l.sampled-l.index.longest, l.searched-behind, l.shaped-behind)
	if l.mark >= 0 {
		drop = min(drop, l.mark-behind)
	}
	drop = max(drop, 0)
	l.buffer = l.buffer[:copy(l.buffer, l.buffer[drop:])]
	l.base += int64(drop)
	l.sampled -= drop
	l.shaped -= drop
	l.searched -= drop
	l.mark = max(l.mark-drop, -1)
	for i := range l.last {
		l.last[i].start -= drop
		l.last[i].end -= drop
	}
	for i := range l.finders {
		l.finders[i].next -= drop
	}
	before := len(l.buffer)
	for idle := 0; l.err == nil; {
		if len(l.buffer) == cap(l.buffer) {
			if cap(l.buffer) >= l.size() {
				break
			}
			l.buffer = append(make([]byte, 0, l.size()), l.buffer...)
		}
		var n int
		n, l.err = l.source.Read(l.buffer[len(l.buffer):cap(l.buffer)])
		l.buffer = l.buffer[:len(l.buffer)+n]
		if n > 0 {
			idle = 0
		} else {
			idle++
			if idle > maxIdle && l.err == nil {
				l.err = io.ErrNoProgress
			}
		}
	}
	l.sample()
	l.recognize()
	return len(l.buffer) > before || l.err == nil
}

// sample searches the buffer up to the last position at which a match could be extended to its full length.
func (l *layer) sample() {
	limit := len(l.buffer) - gram + 1
	if l.err == nil {
		limit -= l.index.longest
	}
	for {
		l.sampled = l.index.next(l.buffer, l.sampled, limit)
		if l.sampled >= limit {
			return
		}
		l.matches = l.index.matches(l.matches[:0], l.buffer, l.sampled)
		for _, m := range l.matches {
			l.report(m)
		}
		l.sampled += step
	}
}

// report converts a match to a finding, unless it is part of the previous match.
func (l *layer) report(m match) {
	if l.matched != nil && !m.truncated {
		l.matched[formMatch{m.needle, m.form, l.within}] = true
	}
	i := slices.IndexFunc(l.last, func(o match) bool { return o.needle == m.needle })
	switch {
	case i < 0:
		l.last = append(l.last, m)
	case m.start >= l.last[i].start && m.end <= l.last[i].end:
		return
	default:
		l.last[i] = m
	}
	l.add(Match{
		Needle: l.needles[m.needle].Name, Encoding: l.index.forms[m.form].name,
		Truncated: m.truncated, Within: l.within, Offset: l.place(m.start),
	})
}

// place returns the offset in the input of the byte at i in the buffer.
func (l *layer) place(i int) int64 {
	if l.depth > 0 {
		return l.origin
	}
	return l.base + int64(i)
}

// tap reads from a layer, starting at the position where it looks for containers.
type tap struct{ *layer }

// Read implements io.Reader.
func (t tap) Read(p []byte) (int, error) {
	rest, err := t.rest()
	n := copy(p, rest)
	t.searched += n
	return n, err
}

// ReadByte implements io.ByteReader, which keeps flate from reading ahead.
func (t tap) ReadByte() (byte, error) {
	rest, err := t.rest()
	if err != nil {
		return 0, err
	}
	t.searched++
	return rest[0], nil
}

// rest returns what can be read without copying: at least one byte, or an error.
func (t tap) rest() ([]byte, error) {
	for t.searched >= len(t.buffer) {
		if !t.fill() {
			return nil, t.err
		}
	}
	return t.buffer[t.searched:], nil
}

// peek returns the buffered data without advancing: at least lookahead bytes, if the stream has that many.
func (t tap) peek() []byte {
	for len(t.buffer)-t.searched < lookahead && t.fill() {
	}
	return t.buffer[t.searched:]
}
