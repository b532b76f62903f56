package leak

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// formMatch is a complete match of a form of a needle, and the kind of container that it was in.
type formMatch struct {
	needle, form int
	within       string
}

// narrow is the width of the lines to which the control wraps a form.
const narrow = 16

// SelfTest is the positive control. The scanner must find every encoding of every needle in surrounding text, both
// complete and truncated, and every encoding of its own control needle in every supported container.
func (s *Scanner) SelfTest() error {
	if s.control == 0 {
		return errors.New("the scanner has no secrets to search for")
	}
	var planted bytes.Buffer
	var wanted []formMatch
	for needle := range s.needles {
		wanted = append(wanted, s.plant(&planted, needle)...)
	}
	if err := s.expect(&planted, wanted); err != nil {
		return err
	}
	for needle := range s.needles {
		for _, f := range s.forms[needle] {
			// Use the first window: later ones may include what all tokens have in common.
			if !s.detects(needle, f.text[f.secret:f.secret+f.window]) {
				return fmt.Errorf("the scanner missed a part of %s planted as %s", s.needles[needle].Name, f.name)
			}
		}
	}
	control := s.planted()
	return s.expect(bytes.NewReader(control.text), control.wanted)
}

// ScanPlace is like Scan, with a positive control: it prepends the text that SelfTest plants to r, and returns an error
// if any of it is missed. It also returns the size of r.
func (s *Scanner) ScanPlace(place string, r io.Reader) (found []Match, size int64, err error) {
	control := s.planted()
	counted := &counter{Reader: r}
	seen := map[formMatch]bool{}
	found, err = s.scan(io.MultiReader(bytes.NewReader(control.text), counted), seen)
	found = slices.DeleteFunc(found, func(f Match) bool { return f.Needle == s.needles[s.control].Name })
	for i := range found {
		found[i].Place = place
		found[i].Offset -= int64(len(control.text))
	}
	if err := cmp.Or(err, s.missed(seen, control.wanted)); err != nil {
		return found, counted.size, fmt.Errorf("%s: %w", place, err)
	}
	return found, counted.size, nil
}

// counter counts the bytes read.
type counter struct {
	io.Reader
	size int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.size += int64(n)
	return n, err
}

// detects reports whether text contains a match for a needle.
func (s *Scanner) detects(needle int, text []byte) bool {
	return slices.ContainsFunc(s.index.all(text), func(m match) bool { return m.needle == needle })
}

// expect returns an error unless a search of r finds every wanted sighting.
func (s *Scanner) expect(r io.Reader, wanted []formMatch) error {
	seen := map[formMatch]bool{}
	if _, err := s.scan(r, seen); err != nil {
		return err
	}
	return s.missed(seen, wanted)
}

func (s *Scanner) missed(seen map[formMatch]bool, wanted []formMatch) error {
	for _, w := range wanted {
		if !seen[w] {
			within := cmp.Or(w.within, "plain text")
			return fmt.Errorf("the scanner missed %s planted as %s in %s", s.needles[w.needle].Name, s.index.forms[w.form].name, within)
		}
	}
	return nil
}

// plant writes every form of a needle as lines of a log.
func (s *Scanner) plant(w *bytes.Buffer, needle int) []formMatch {
	var planted []formMatch
	for i, f := range s.index.forms {
		if f.needle == needle {
			fmt.Fprintf(w, "time=12:00 msg=\"%s\" level=info\n", f.text)
			planted = append(planted, formMatch{needle: needle, form: i})
		}
	}
	return planted
}

// control is text that contains every encoding of a needle in every supported container, and the sightings that a search
// of it must produce.
type control struct {
	text   []byte
	wanted []formMatch
}

// Plant returns a value in all encodings, wrapped in every supported container. A caller that stores the result in a
// place and searches that place for the value must get the same findings as in the returned bytes.
func Plant(value []byte) ([]byte, error) {
	s, err := New(Needle{Name: "planted", Value: value})
	if err != nil {
		return nil, err
	}
	return s.hide(0).text, nil
}

// hide builds a control for the given needle.
func (s *Scanner) hide(needle int) control {
	var text, all bytes.Buffer
	var c control
	plain := s.plant(&text, needle)
	for _, p := range packings {
		fmt.Fprintf(&all, "\nplanted in %s: \"", p.name)
		all.Write(p.pack(text.Bytes()))
		all.WriteString("\" end of it\n")
		for _, w := range plain {
			w.within = p.within
			c.wanted = append(c.wanted, w)
		}
	}
	for i, f := range s.index.forms {
		if f.needle == needle && !bytes.ContainsFunc(f.text, func(r rune) bool { return r <= ' ' || r > '~' }) {
			fmt.Fprintf(&all, "wrapped, as %s:\n  %s\nend of it\n", f.name, wrap(f.text, narrow, "\n  "))
			c.wanted = append(c.wanted, formMatch{needle: needle, form: i, within: "wrapped lines"})
		}
	}
	c.text = all.Bytes()
	return c
}

// NewTested returns a scanner for the needles that has passed its SelfTest.
func NewTested(needles ...Needle) (*Scanner, error) {
	scanner, err := New(needles...)
	if err != nil {
		return nil, fmt.Errorf("preparing the secret scanner: %w", err)
	}
	if err := scanner.SelfTest(); err != nil {
		return nil, fmt.Errorf("the secret scanner failed its positive control: %w", err)
	}
	return scanner, nil
}
