package leak

import (
	"bytes"
	"regexp"
	"slices"
)

// Redacted replaces a secret in a text.
const Redacted = "(redacted)"

// maxTraced limits the values that a Redactor remembers.
const maxTraced = 200

// Redactor removes secrets from logs and messages: the needles of a scanner, Vault tokens, values that look like unseal
// keys, and credentials that a label or a command identifies. It remembers the credentials in the lines of `set -x`,
// because a script also uses them without a label. The zero value is ready, but not for concurrent use.
type Redactor struct {
	// Known has the secrets to remove in any encoding. It may be nil.
	Known *Scanner

	traced [][]byte
}

// Redact returns text without secrets. It leaves compressed parts unchanged; use [Scanner.ScanBytes] to detect secrets
// there.
func (r *Redactor) Redact(text []byte) []byte {
	// The patterns come first, because they would not match a secret of which a needle's part was replaced.
	text = RedactKeys(RedactTokens(text))
	clean, done := make([]byte, 0, len(text)), 0
	for _, found := range findCredentials(text) {
		if found.start >= done {
			clean = append(append(clean, text[done:found.start]...), Redacted...)
			r.remember(text, found)
		}
		done = max(done, found.end)
	}
	clean = append(clean, text[done:]...)
	for _, value := range r.traced {
		clean = bytes.ReplaceAll(clean, value, []byte(Redacted))
	}
	if r.Known == nil {
		return clean
	}
	return r.Known.Redact(clean)
}

// RedactText is [Redactor.Redact] for a text whose secrets are not known. Call it before you shorten or quote a log.
func RedactText(text string) string { return string(new(Redactor).Redact([]byte(text))) }

var (
	traceLine = regexp.MustCompile(`^` + logTime + `\++ `)
	// commonValue matches values that also occur with another meaning, such as "postgres".
	commonValue = regexp.MustCompile(`^(?:.{0,5}|[a-z]{0,11}|\d+)$`)
)

func (r *Redactor) remember(text []byte, found span) {
	value := text[found.start:found.end]
	known := slices.ContainsFunc(r.traced, func(other []byte) bool { return bytes.Equal(other, value) })
	if !known && len(r.traced) < maxTraced && traceLine.Match(lineBefore(text, found.start)) && !commonValue.Match(value) {
		r.traced = append(r.traced, bytes.Clone(value))
	}
}

// vaultToken matches Vault tokens in the formats before and since 1.10. A token may follow an escape sequence that ends
// in a letter or digit, such as \n in JSON or a terminal color code that ends in m.
var vaultToken = regexp.MustCompile(`hv[sbr]\.[A-Za-z0-9_-]{16,}\b|(\\[bfnrt]|\\u[0-9a-fA-F]{4}|\[[0-9;]*m|\b)[sbr]\.[A-Za-z0-9]{24}\b`)

// RedactTokens removes only Vault tokens. Unlike a [Redactor], it keeps the syntax of JSON, XML and HTML intact.
func RedactTokens(text []byte) []byte {
	clean := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		// The expression is slow, and most lines cannot match it.
		if bytes.Contains(line, []byte("s.")) || bytes.Contains(line, []byte("b.")) || bytes.Contains(line, []byte("r.")) {
			line = vaultToken.ReplaceAll(line, []byte("$1(token redacted)"))
		}
		clean = append(clean, line...)
	}
	return clean
}

var (
	// rawBytes matches binary data, escaped bytes or a list of byte values, up to the end of the line.
	rawBytes = regexp.MustCompile(`(?is)\S*(?:[\x00-\x08\x0e-\x1a\x{fffd}]|\\x[89a-f][0-9a-f]|\\ufffd|\\[23][0-7]{2}|%(?:25)?[89a-f][0-9a-f]).*` +
		`|(?:\b(?:0x)?[0-9a-f]{1,4}\b[ ,:]+){7}.*`)
	longWord   = regexp.MustCompile(`[\w+/%\\-]{16,}`)
	unbroken   = regexp.MustCompile(`[[:xdigit:]]{20}|[[:alnum:]]{32}`)
	uppercase  = regexp.MustCompile(`[A-Z]`)
	identifier = regexp.MustCompile(`^(?:[A-Z_]+|(?:[A-Z][a-z]{2,})+)$`)
	// A line without a word may be a short part of a key that is wrapped.
	anyWord = regexp.MustCompile(`(?:^|[\s"])[A-Z]?[a-z]{3,}(?:$|[\s:.,"=])|^\[?[A-Z]{3,}[]:] `)
)

// RedactEncoded removes everything from a line that may be an encoded key, whatever its label, including digests. It is
// an additional step for the lines on a page that is meant to be shared.
func RedactEncoded(line string) string {
	if !anyWord.MatchString(line) {
		return Redacted
	}
	return longWord.ReplaceAllStringFunc(rawBytes.ReplaceAllString(line, Redacted), func(word string) string {
		// Two fifths of base64 are capitals. Names and paths have far fewer.
		capitals := len(uppercase.FindAllString(word, -1))
		base64 := 4*capitals >= len(word) || len(word) >= 40 && capitals >= 3
		if base64 && !identifier.MatchString(word) || unbroken.MatchString(word) {
			return Redacted
		}
		return word
	})
}
