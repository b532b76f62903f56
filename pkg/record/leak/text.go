package leak

import (
	"bytes"
	"io"
)

// minRun is the minimum length at which a run of base64 or hex is decoded, in characters. Shorter runs cannot hold a
// compressed secret, and an uncompressed secret in them is matched by one of its forms.
const minRun = 40

const (
	outside = 0xff // not a base64 character
	escape  = 0xfe // begins a JSON or URL escape
)

// sextets maps a base64 character of either alphabet to its value, and hexits does the same for a hex digit.
var sextets, hexits = func() (six, four [256]byte) {
	for i := range six {
		six[i], four[i] = outside, outside
	}
	for i, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") {
		six[c] = byte(i)
	}
	six['-'], six['_'] = 62, 63
	for i, c := range []byte("0123456789abcdef") {
		four[c] = byte(i)
		four[bytes.ToUpper([]byte{c})[0]] = byte(i)
	}
	six['\\'], six['%'] = escape, escape
	four['\\'], four['%'] = escape, escape
	return six, four
}()

// findRun finds minRun consecutive base64 characters, including escapes.
func findRun(text []byte, from, limit int) int {
next:
	for from < limit && from+minRun <= len(text) {
		// Scan backward, so that other text is skipped after a few characters.
		for i := from + minRun - 1; i >= from; i-- {
			if sextets[text[i]] == outside {
				from = i + 1
				continue next
			}
		}
		return from
	}
	return limit
}

// openRun decodes a run as hex if it begins with only hex digits, and as base64 otherwise.
func openRun(t tap) (content, error) {
	head := beginning(t.peek())
	// A run that consists mostly of escapes is too short to hold a secret.
	if len(head) < minRun/2 {
		return content{}, nil
	}
	for _, c := range head {
		if hexits[c] == outside {
			return content{Reader: &run{tap: t, values: &sextets, width: 6, skip: phase(head)}, name: "base64"}, nil
		}
	}
	return content{Reader: &run{tap: t, values: &hexits, width: 4}, name: "hex"}, nil
}

// beginning returns the first characters of a run, minRun at most, unescaped and
// without line breaks.
func beginning(text []byte) []byte {
	var head []byte
	for len(text) > 0 && len(head) < minRun {
		c, size := text[0], 1
		if sextets[c] == escape {
			c, size = unescape(text)
		}
		switch {
		case c == '\n' || c == '\r':
		case size == 0 || sextets[c] >= escape:
			return head
		default:
			head = append(head, c)
		}
		text = text[size:]
	}
	return head
}

// phase returns the number of characters before the actual base64 text, based on what each offset would decode to. A
// protobuf length byte may look like a base64 character.
func phase(head []byte) int {
	for skip := range 4 {
		begin := decodeHead(head[skip:])
		for _, magic := range []string{"\x1f\x8b\x08", "\x28\xb5\x2f\xfd", "PK\x03\x04", "H4sI", "KLUv", "UEsD"} {
			if bytes.HasPrefix(begin, []byte(magic)) {
				return skip
			}
		}
	}
	for skip := range 4 {
		printable := true
		for _, c := range decodeHead(head[skip:]) {
			printable = printable && (c >= ' ' && c <= '~' || c == '\n' || c == '\t' || c == '\r')
		}
		if printable {
			return skip
		}
	}
	return 0
}

func decodeHead(head []byte) []byte {
	out := make([]byte, 0, len(head))
	var bits, n uint
	for _, c := range head {
		bits, n = bits<<6|uint(sextets[c]), n+6
		if n >= 8 {
			n -= 8
			out = append(out, byte(bits>>n))
		}
	}
	return out
}

// run decodes base64 or hex up to the first invalid character. It skips line breaks and indentation, and decodes escaped
// characters.
type run struct {
	tap
	values *[256]byte
	width  uint // bits per character
	skip   int  // leading characters to skip
	line   int  // characters since the last line break
	bits   uint
	n      uint // how many bits are pending
	ended  bool
}

// Read implements io.Reader.
func (r *run) Read(p []byte) (int, error) {
	done := 0
	for done < len(p) && !r.ended {
		n, used := r.decode(p[done:], r.buffer[r.searched:])
		done += n
		r.searched += used
		r.line += used
		if done == len(p) {
			break
		}
		// decode stopped at the end of the buffer, a line break or an escape.
		c, ok := r.character()
		if !ok {
			r.ended = true
			break
		}
		n, _ = r.decode(p[done:], []byte{c})
		done += n
	}
	if done == 0 && r.ended {
		return 0, io.EOF
	}
	return done, nil
}

// decode decodes the unescaped characters at the start of text into p. It returns the number of bytes written and the
// number of characters consumed.
func (r *run) decode(p, text []byte) (done, used int) {
	values, width, skip, bits, n := r.values, r.width, r.skip, r.bits, r.n
	for _, c := range text {
		value := values[c]
		if value >= escape || done == len(p) {
			break
		}
		used++
		if skip > 0 {
			skip--
			continue
		}
		bits, n = bits<<width|uint(value), n+width
		if n >= 8 {
			n -= 8
			p[done] = byte(bits >> n)
			done++
		}
	}
	r.skip, r.bits, r.n = skip, bits, n
	return done, used
}

// character returns the next character, unescaped.
func (r *run) character() (byte, bool) {
	for {
		rest, err := r.rest()
		if err != nil {
			return 0, false
		}
		c := rest[0]
		if r.values[c] < escape {
			r.searched++
			r.line++
			return c, true
		}
		if r.values[c] == outside {
			// A line whose length is not a multiple of 4 ends the run; the next line has its own phase.
			if c != '\n' && c != '\r' || r.line%4 != 0 || !r.passBreak() {
				return 0, false
			}
			continue
		}
		plain, size := unescape(r.peek())
		switch {
		case size > 0 && (plain == '\n' || plain == '\r'):
			r.searched += size
			r.passSpaces()
		case size > 0 && r.values[plain] < escape:
			r.searched += size
			r.line++
			return plain, true
		default:
			return 0, false
		}
	}
}

// passSpaces skips the indentation after an escaped line break.
func (r *run) passSpaces() {
	for rest := r.peek(); len(rest) > 0 && rest[0] == ' '; rest = r.peek() {
		r.searched++
	}
}

// maxIndent is the maximum indentation of a line, including the line break.
const maxIndent = 64

// passBreak skips a line break and the indentation of the next line. If no valid character follows, it skips nothing and
// returns false.
func (r *run) passBreak() bool {
	ahead := r.peek()
	indent := len(ahead) - len(bytes.TrimLeft(ahead, "\r\n\t "))
	if indent > maxIndent || indent == len(ahead) || r.values[ahead[indent]] >= escape {
		return false
	}
	r.searched += indent
	r.line = 0
	return true
}

// unescape decodes a JSON escape (\/, \u002b, \n) or a URL escape (%2B, %252B) at the start of text. size is its length,
// or 0 if there is no escape.
func unescape(text []byte) (plain byte, size int) {
	switch {
	case len(text) >= 2 && text[0] == '\\' && text[1] == '/':
		return '/', 2
	case len(text) >= 2 && text[0] == '\\' && text[1] == 'n':
		return '\n', 2
	case len(text) >= 2 && text[0] == '\\' && text[1] == 'r':
		return '\r', 2
	case len(text) >= 6 && bytes.EqualFold(text[:4], []byte(`\u00`)):
		return hexByte(text[4:6]), 6
	case len(text) >= 5 && string(text[:3]) == "%25":
		return hexByte(text[3:5]), 5
	case len(text) >= 3 && text[0] == '%':
		return hexByte(text[1:3]), 3
	}
	return 0, 0
}

// hexByte decodes two hex digits. If text is not hex it returns 0, which is not a base64 character.
func hexByte(text []byte) byte {
	high, low := hexits[text[0]], hexits[text[1]]
	if high > 15 || low > 15 {
		return 0
	}
	return high<<4 | low
}
