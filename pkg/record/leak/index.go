package leak

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
)

// The search is based on grams, which are 8-byte substrings of the forms. The text is sampled every 5 bytes. At each
// step, one multiplication and a lookup in a bit table that fits into a core's cache determine whether a gram of any
// form may be there. Every window of a form is at least 12 bytes long, so some step falls on a gram inside it. A
// matching gram is extended in both directions, which finds complete and truncated forms alike.
const (
	gram = 8
	step = MinNeedle - gram + 1
	mix  = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio: spreads all bits upwards
)

// maxTable is log2 of the maximum size of the bit table: 1 MiB, which fits into a core's L2 cache.
const maxTable = 23

// index finds grams of forms.
type index struct {
	forms   []indexed
	longest int
	bits    []uint64
	shift   uint
	slots   []slot
	entries []entry
}

// indexed is a form and the index of its needle.
type indexed struct {
	form
	needle int
}

// slot is one slot of an open-addressing hash table. The entries of its gram are entries[first:first+count].
type slot struct {
	gram         uint64
	first, count uint32
}

// entry locates a gram within a form.
type entry struct{ form, at uint32 }

// match is an occurrence of a form, or of a long enough part of it, in text[start:end].
type match struct {
	needle, form int
	start, end   int
	truncated    bool
}

func newIndex(needles [][]form) *index {
	x := &index{}
	type placed struct {
		gram uint64
		entry
	}
	var all []placed
	for needle, forms := range needles {
		for _, f := range forms {
			// The window of a long form spans several steps, and one hit is enough.
			block := step * ((f.window - gram + 1) / step)
			for at := f.secret; at+gram <= len(f.text); at++ {
				if (at-f.secret)%block < step {
					all = append(all, placed{binary.LittleEndian.Uint64(f.text[at:]), entry{uint32(len(x.forms)), uint32(at)}})
				}
			}
			x.forms = append(x.forms, indexed{f, needle})
			x.longest = max(x.longest, len(f.text))
		}
	}
	size := bits.Len(uint(len(all)))
	width := min(max(size+5, 15), maxTable) // one bit in 16 or fewer is set
	// The upper bits of a gram's hash choose a word, the next 12 two bits in it.
	x.shift = 64 - uint(width-6) - 12
	x.bits = make([]uint64, 1<<(width-6))
	x.slots = make([]slot, 1<<bits.Len(uint(len(all)+len(all)/4))) // at least one slot in five is free
	for _, p := range all {
		s := x.slot(p.gram)
		s.gram = p.gram
		if s.count == 0 {
			h := p.gram * mix >> x.shift
			x.bits[h>>12] |= 1<<(h&63) | 1<<(h>>6&63)
		}
		s.count++
	}
	// The entries of a gram are contiguous. While they are filled in, first is the next free one.
	x.entries = make([]entry, len(all))
	next := uint32(0)
	for i := range x.slots {
		x.slots[i].first = next
		next += x.slots[i].count
	}
	for _, p := range all {
		s := x.slot(p.gram)
		x.entries[s.first] = p.entry
		s.first++
	}
	for i := range x.slots {
		x.slots[i].first -= x.slots[i].count
	}
	return x
}

// slot returns the slot of a gram, which is empty (count 0) if no form contains the gram.
func (x *index) slot(g uint64) *slot {
	mask := uint64(len(x.slots) - 1)
	// Use different hash bits than the bit table, so that its false positives are spread out here.
	i := (g ^ g>>29) * mix >> 20 & mask
	for x.slots[i].count > 0 && x.slots[i].gram != g {
		i = (i + 1) & mask
	}
	return &x.slots[i]
}

// next returns the first step in [i, limit) at which there may be a gram, or else the first step at or after limit.
// text must be readable up to limit+7.
func (x *index) next(text []byte, i, limit int) int {
	table, shift := x.bits, x.shift
	test := func(i int) uint64 {
		h := binary.LittleEndian.Uint64(text[i:i+gram]) * mix >> (shift & 63) // the compiler need not guard the shift
		word := table[h>>12]
		return word >> (h & 63) & (word >> (h >> 6 & 63))
	}
	for ; i+3*step < limit; i += 4 * step {
		// One branch for four steps: it is almost never taken.
		if (test(i)|test(i+step)|test(i+2*step)|test(i+3*step))&1 != 0 {
			break
		}
	}
	for ; i < limit; i += step {
		if test(i)&1 != 0 {
			return i
		}
	}
	return i
}

// matches appends the matches around the gram at text[i] to found: the longest one for each needle, and the simplest
// form in a tie.
func (x *index) matches(found []match, text []byte, i int) []match {
	s := x.slot(binary.LittleEndian.Uint64(text[i:]))
	old := len(found)
next:
	for _, e := range x.entries[s.first : s.first+s.count] {
		f := &x.forms[e.form]
		from := int(e.at) - commonSuffixLen(f.text[:e.at], text[:i])
		to := int(e.at) + gram + commonPrefixLen(f.text[int(e.at)+gram:], text[i+gram:])
		common := max(0, min(to, f.common[1])-max(from, f.common[0]))
		if to-max(from, f.secret)-common < f.window {
			continue
		}
		m := match{
			needle: f.needle, form: int(e.form), truncated: to-from < len(f.text),
			start: i - int(e.at) + from, end: i - int(e.at) + to,
		}
		for k := range found[old:] {
			if other := &found[old+k]; other.needle == m.needle {
				if length, best := m.end-m.start, other.end-other.start; length > best || length == best && other.truncated && !m.truncated {
					*other = m
				}
				continue next
			}
		}
		found = append(found, m)
	}
	return found
}

// commonPrefixLen returns the length of the common prefix of a and b. It compares exponentially growing parts and
// bisects the one that differs, because the text around a matching gram is usually the secret.
func commonPrefixLen(a, b []byte) int {
	same, size := 0, min(len(a), len(b))
	for width := gram; same < size; width *= 2 {
		end := min(same+width, size)
		if bytes.Equal(a[same:end], b[same:end]) {
			same = end
			continue
		}
		for end-same > 1 {
			if middle := (same + end) / 2; bytes.Equal(a[same:middle], b[same:middle]) {
				same = middle
			} else {
				end = middle
			}
		}
		break
	}
	return same
}

// commonSuffixLen returns the length of the common suffix of a and b.
func commonSuffixLen(a, b []byte) int {
	size := min(len(a), len(b))
	a, b = a[len(a)-size:], b[len(b)-size:]
	same := 0
	for width := gram; same < size; width *= 2 {
		end := min(same+width, size)
		if bytes.Equal(a[size-end:size-same], b[size-end:size-same]) {
			same = end
			continue
		}
		for end-same > 1 {
			if middle := (same + end) / 2; bytes.Equal(a[size-middle:size-same], b[size-middle:size-same]) {
				same = middle
			} else {
				end = middle
			}
		}
		break
	}
	return same
}

// all returns every match in text, sorted by start.
func (x *index) all(text []byte) []match {
	var found []match
	limit := len(text) - gram + 1
	for i := x.next(text, 0, limit); i < limit; i = x.next(text, i+step, limit) {
		found = x.matches(found, text, i)
	}
	slices.SortStableFunc(found, func(a, b match) int { return cmp.Compare(a.start, b.start) })
	return found
}
