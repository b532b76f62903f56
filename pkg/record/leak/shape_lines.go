package leak

import (
	"bytes"
	"encoding/base64"
	"iter"
	"regexp"
	"slices"
	"strings"
)

const (
	// shortestKey is the length of a key in base64, and longestKey that of a line of hex in base64.
	shortestKey, longestKey = 44, 92
	// contextSize is how much text on each side of a value may describe it, in bytes.
	contextSize = 160
)

// These expressions match the result of describe.
var (
	// otherValue matches the label of a random value that is not one of Vault's keys.
	otherValue = regexp.MustCompile(`(?:\b(?:sha|md|h|v|id|uid|uuid|otp|iv|sum|sig|pin|path|lease|rev)|hmac|nonce|checksum|hash|digest|(?:finger|thumb)print|serial|` +
		`signature|salt|accessor|etag|commit|revision|ciphertext|password|token|cookie|session|challenge|` +
		`(?:public|pub|api|access|cache|gossip|encrypt|encryption|encrypted|license|idempotency|host|signing|pgp) ?keys?)$`)
	derivedValue = regexp.MustCompile(`(?:\bsha|hmac|checksum|hash|hashed|digest|fingerprint)(?: \w+){0,4}$`)
	keyFollows   = regexp.MustCompile(`(?:keys?|shares?|shards?|\bunseal|\bunseal(?:ing|ed)?(?: \w+){0,2} (?:with|using))$`)
	aboutKeys    = regexp.MustCompile(`unseal|shamir|rekey|generate root|recovery (?:key|share)|key shar[ed]|(?:vault|bao|master) keys?\b`)
	keyNearby    = regexp.MustCompile(`(?:unseal|recovery) (?:key|share)s?(?: \w+){1,4}$`)
	keyCommand   = regexp.MustCompile(`operator (?:unseal|rekey|generate root)`)

	plainWord  = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)
	decoration = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z?|(?:\x1b|\\u001b)\[[\d;]*m|\\[nrt]`)
	colorStart = regexp.MustCompile(`(?:\x1b|\\u001b)\[[\d;]*$`)
	// rootSentence allows for words between the label and the token, unlike the patterns.
	rootSentence = regexp.MustCompile(`(?i:root[ _-]?token)[^.,;{}]{0,40}?\b` + tokenText)
	fillers      = []string{"is", "was", "are", "of", "b", "base", "hex", "value"}
)

// Lines recognizes keys and root tokens in free text, such as a log, by their format and the words around them. It
// complements [Scanner.Recognize], which requires a label directly before the value.
type Lines struct {
	// HandlesKeys means that the author of the text is Vault or its unsealer, so "key" means one of Vault's keys.
	HandlesKeys bool
	// Shapes has the strongest shape of each kind so far.
	Shapes []Shape
	// Share means that a value had the size of a key share, which no common digest has.
	Share bool

	previous []byte // the end of the previous line, which may introduce a list
	last     Shape  // of the latest value in this line or the previous one
	wrapped  bool   // that value was a full line of wrapped base64, as in a certificate
}

// Add examines the next line.
func (l *Lines) Add(line []byte) {
	l.findKeys(line, func(_, _ int, shape Shape) {
		if shape.Evidence != 0 {
			l.Merge(shape)
		}
	})
	if bytes.Contains(line, []byte("s.")) && (bytes.Contains(line, []byte("oot")) || bytes.Contains(line, []byte("OOT"))) && !isAuditRecord(line) {
		if match := rootSentence.FindSubmatch(line); match != nil && randomToken(match[1]) {
			l.Merge(Shape{RootToken, Label})
		}
	}
}

// Merge adds shapes that another search found in the same text.
func (l *Lines) Merge(shapes ...Shape) {
	for _, shape := range shapes {
		l.Shapes = withShape(l.Shapes, shape)
	}
}

// RedactKeys returns text without the values that may be unseal keys or recovery keys. It keeps digests.
func RedactKeys(text []byte) []byte {
	clean, lines := make([]byte, 0, len(text)), Lines{HandlesKeys: true}
	for line := range bytes.Lines(text) {
		done := 0
		lines.findKeys(line, func(start, end int, _ Shape) {
			clean, done = append(append(clean, line[done:start]...), Redacted...), end
		})
		clean = append(clean, line[done:]...)
	}
	return clean
}

// findKeys calls found for each value that may be a key. The shape is zero if that is too unlikely to report.
func (l *Lines) findKeys(line []byte, found func(start, end int, shape Shape)) {
	done := 0
	for start, end := range encodedWords(line) {
		value, before := line[start:end], line[max(done, start-contextSize):start]
		last, wrapped := l.last, l.wrapped
		done, l.last, l.wrapped = end, Shape{}, false
		// The fast path for audit records, in which the client ID of a token without an entity is a digest.
		if bytes.HasSuffix(before, []byte("sha256:")) || bytes.HasSuffix(before, []byte(`"client_id":"`)) {
			continue
		}
		size := 0
		if len(value) <= longestKey && randomText(value) {
			size = keyLength(value)
		}
		if size == 0 {
			l.wrapped = len(value) == 64 || len(value) == 76
			if shape, ok := encodedShape(value); ok {
				found(start, end, shape)
			}
			continue
		}
		label := describe(before)
		startsLine := label == ""
		if header := bytes.TrimSpace(l.previous); startsLine || bytes.HasSuffix(header, []byte("[")) {
			label = strings.TrimSpace(describe(header) + " " + label)
		}
		switch {
		case startsLine && wrapped:
			continue
		case startsLine && last.Evidence != 0: // the next item of a list
			l.last = last
		case otherValue.MatchString(label) && (!startsLine || size == keySize || bytes.HasSuffix(bytes.TrimSpace(l.previous), []byte(":"))):
			continue
		default:
			l.last = l.classify(keyCandidate{
				size: size, isHex: len(value) == 2*size, startsLine: startsLine, audited: isAuditRecord(line), label: label,
				context: describe(line[max(0, start-contextSize):start]) + " " + describe(line[end:min(len(line), end+contextSize)]),
			})
		}
		if l.last.Evidence != 0 || len(value) != 2*keySize {
			found(start, end, l.last)
		}
	}
	if done == 0 {
		l.last, l.wrapped = Shape{}, false
	}
	l.previous = append(l.previous[:0], line[max(done, len(line)-contextSize):]...)
}

// keyCandidate is a value with the format of a key.
type keyCandidate struct {
	size int
	// startsLine means that no word precedes it in its line, and audited that the line is an audit record.
	isHex, startsLine, audited bool
	// label has the words before the value, and context those on both sides.
	label, context string
}

// classify requires more context for 32 bytes, the size of a SHA-256 digest, than for the 33 of a key share.
func (l *Lines) classify(c keyCandidate) Shape {
	kind := UnsealKey
	if strings.LastIndex(c.label, "recovery") > strings.LastIndex(c.label, "unseal") {
		kind = RecoveryKey
	}
	named, topical := keyFollows.MatchString(c.label), aboutKeys.MatchString(c.label+" "+c.context)
	share := c.size == shareSize
	l.Share = l.Share || share && !c.audited
	switch {
	case !share && derivedValue.MatchString(c.label):
	case !share && kind == RecoveryKey && !l.HandlesKeys: // other products have recovery keys too
	case named && topical:
		return Shape{kind, Label}
	case c.audited: // clients choose its paths and names
	case keyCommand.MatchString(c.label), share && topical, !c.isHex && keyNearby.MatchString(c.label),
		l.HandlesKeys && share && (c.startsLine || shareWord.MatchString(c.label)),
		l.HandlesKeys && named && !c.isHex:
		return Shape{kind, Label}
	case share, l.HandlesKeys && (named || !c.isHex && (c.startsLine || topical)):
		return Shape{kind, Format}
	}
	return Shape{}
}

// encodedShape recognizes base64 that contains a labeled secret, such as the output of vault operator init.
func encodedShape(value []byte) (Shape, bool) {
	text, _ := base64.StdEncoding.AppendDecode(nil, value) // the part before an error is searched too
	for i := range patterns {
		if p := &patterns[i]; p.shape.Evidence > Format && p.occurs(text, 0, len(text)) {
			return p.shape, true
		}
	}
	return Shape{}, false
}

func isAuditRecord(line []byte) bool {
	return bytes.Contains(line, []byte(`"type":"re`)) && bytes.Contains(line, []byte(`"request":{`))
}

// describe reduces text to its meaningful words in lowercase, so that UNSEAL_KEY_1 and unsealKey are the same label.
func describe(text []byte) string {
	var words []string
	for _, word := range plainWord.FindAll(decoration.ReplaceAll(text, []byte(" ")), -1) {
		if lower := strings.ToLower(string(word)); !slices.Contains(fillers, lower) {
			words = append(words, lower)
		}
	}
	return strings.ReplaceAll(strings.Join(words, " "), "unseal token", "unseal key") // a common misnomer
}

// encodedWords yields the start and the end of each run of base64 or hex that is long enough for a key. A run includes
// hyphens and underscores, so that no part of a longer name or of a JWT counts as a key.
func encodedWords(line []byte) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		for start, end := 0, 0; end < len(line); start = end + 1 {
			for end = start; end < len(line) && sextets[line[end]] < escape; {
				end++
			}
			if end-start < shortestKey-1 {
				continue
			}
			for end < len(line) && line[end] == '=' {
				end++
			}
			if start > 0 && line[start-1] == '\\' { // the letter of an escape such as \n
				start++
			} else if line[start] <= '9' && colorStart.Match(line[max(0, start-16):start]) {
				start += bytes.IndexByte(line[start:start+4], 'm') + 1
			}
			if !yield(start, end) {
				return
			}
		}
	}
}

// randomText rejects paths and identifiers that happen to be valid base64. Of the 44 characters of a key, about 18 are
// uppercase letters and 18 lowercase.
func randomText(value []byte) bool {
	var upper, lower int
	for _, c := range value {
		if c >= 'A' && c <= 'Z' {
			upper++
		} else if c >= 'a' && c <= 'z' {
			lower++
		}
	}
	return len(value) != shortestKey || upper >= 5 && lower >= 5 && lower <= 32
}
