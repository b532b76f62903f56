// Package leak finds secrets in bytes.
// Not intended for use outside vaultproof.
//
// A secret rarely leaks in its raw form. It leaks as the base64 of a Kubernetes Secret, as hex in a Vault error, as a
// URL-escaped query parameter, truncated at the end of a line, or in a compressed log. A Scanner matches all these
// forms of its needles, decodes encoded and compressed data, and streams input of any size in constant memory. Run
// SelfTest before trusting a scan without findings. [Scanner.Recognize] also finds unseal keys and root tokens whose
// values are unknown, by their shape.
package leak

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// MinNeedle is the shortest secret, and the shortest part of one, in bytes, that
// is searched for. A shorter one would be found by chance.
const MinNeedle = 12

// Needle is one secret to search for. Findings and messages show Name instead of the value. The value must be random,
// except for what all tokens of a kind have in common: any other MinNeedle consecutive bytes of it count as a leak.
type Needle struct {
	Name  string
	Value []byte
	// Kind is set if the secret is known to be an unseal key or a root token.
	Kind Kind
}

// Match is an occurrence of a needle, or a part of the input that could not be searched. In the latter case Needle is
// empty and Encoding is the reason.
type Match struct {
	// Place names the input, when several inputs are searched.
	Place string
	// Needle is the name of the secret.
	Needle string
	// Encoding is the encoding in which the secret was found.
	Encoding string
	// Truncated means that only a part of the secret is there.
	Truncated bool
	// Within names the enclosing containers, from the inside out: "gzip in base64".
	Within string
	// Offset is the byte offset in the input of the secret, or of its outermost container.
	Offset int64
}

// String describes the finding without revealing the secret.
func (f Match) String() string {
	var words bytes.Buffer
	switch {
	case f.Needle == "":
		words.WriteString(f.Encoding)
	case f.Truncated:
		fmt.Fprintf(&words, "%s (%s, truncated)", f.Needle, f.Encoding)
	default:
		fmt.Fprintf(&words, "%s (%s)", f.Needle, f.Encoding)
	}
	if f.Within != "" {
		words.WriteString(" in " + f.Within)
	}
	fmt.Fprintf(&words, " at byte %d", f.Offset)
	if f.Place != "" {
		words.WriteString(" of " + f.Place)
	}
	return words.String()
}

// Limits bound the decoding of containers. Data beyond a limit is reported as a finding, so that it is never mistaken
// for clean.
type Limits struct {
	// Expanded is how many bytes all compressed parts of one input may expand to.
	Expanded int64
	// Depth is how deep archives and encodings may nest.
	Depth int
}

// DefaultLimits allow entire cluster disks, and stop a decompression bomb within seconds.
var DefaultLimits = Limits{Expanded: 4 << 30, Depth: 16}

// Scanner looks for a fixed set of needles in all their encodings. It is safe
// for use by several goroutines.
type Scanner struct {
	needles []Needle
	control int // index of the positive control in needles
	forms   [][]form
	index   *index
	limits  Limits
	kinds   []kind

	planted func() control // builds the control on first use
}

// New compiles a scanner. It rejects needles that have no name or are shorter than MinNeedle, so that it never silently
// fails to search for one.
func New(needles ...Needle) (*Scanner, error) { return NewLimited(DefaultLimits, needles...) }

// NewLimited is like New, with custom limits.
func NewLimited(limits Limits, needles ...Needle) (*Scanner, error) {
	if limits.Depth < 1 || limits.Expanded < 1 {
		return nil, fmt.Errorf("invalid scanner limits (depth %d, %d bytes): both must be positive", limits.Depth, limits.Expanded)
	}
	for _, n := range needles {
		if n.Name == "" {
			return nil, errors.New("a secret to search for has no name")
		}
		if len(n.Value) < MinNeedle {
			return nil, fmt.Errorf("secret %s has %d bytes, but the search requires at least %d", n.Name, len(n.Value), MinNeedle)
		}
	}
	value := make([]byte, 33) // the length of a key share
	_, _ = rand.Read(value)   // never fails
	s := &Scanner{
		needles: append(slices.Clone(needles), Needle{Name: "positive control", Value: value}),
		control: len(needles), limits: limits, kinds: allKinds,
	}
	for _, n := range s.needles {
		s.forms = append(s.forms, forms(n.Value))
	}
	s.index = newIndex(s.forms)
	s.planted = sync.OnceValue(func() control { return s.hide(s.control) })
	return s, nil
}

// Needles returns the number of secrets that the scanner searches for.
func (s *Scanner) Needles() int { return s.control }

// Scan reads r to its end and returns the findings, ordered by offset. It keeps the first finding for each needle,
// encoding and kind of container.
func (s *Scanner) Scan(r io.Reader) ([]Match, error) {
	found, err := s.scan(r, nil)
	found = slices.DeleteFunc(found, func(f Match) bool { return f.Needle == s.needles[s.control].Name })
	return found, err
}

// ScanBytes is Scan over bytes in memory.
func (s *Scanner) ScanBytes(b []byte) []Match {
	found, _ := s.Scan(bytes.NewReader(b)) // a bytes.Reader does not fail
	return found
}

// Redact returns b with every encoding of every needle, and every part of one that would count as a finding, replaced by
// the needle's name in brackets. It does not redact compressed parts; use ScanBytes to detect secrets there. It does not
// modify b.
func (s *Scanner) Redact(b []byte) []byte {
	var clean []byte
	done := 0
	for _, m := range s.index.all(b) {
		if m.end <= done {
			continue
		}
		clean = append(clean, b[done:max(done, m.start)]...)
		if m.start >= done {
			clean = append(clean, "[redacted "+s.needles[m.needle].Name+"]"...)
		}
		done = m.end
	}
	if done == 0 {
		return b
	}
	return append(clean, b[done:]...)
}
