package diagnose

import (
	"regexp"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/bounded"
)

const redacted = "(redacted)"

// Redactor removes the secrets that the run knows or recognizes from a text, as it does for the bundle. ok is false if
// one remains.
type Redactor func(text string) (clean string, ok bool)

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

// withoutKeyShapes removes everything that may be an encoded key, whatever its label. That is stricter than the bundle,
// because the page is meant to be shared.
func withoutKeyShapes(text string) string {
	if !anyWord.MatchString(text) {
		return redacted
	}
	return longWord.ReplaceAllStringFunc(rawBytes.ReplaceAllString(text, redacted), func(word string) string {
		// Two fifths of base64 are capitals. Names and paths have far fewer.
		capitals := len(uppercase.FindAllString(word, -1))
		base64 := 4*capitals >= len(word) || len(word) >= 40 && capitals >= 3
		if base64 && !identifier.MatchString(word) || unbroken.MatchString(word) {
			return redacted
		}
		return word
	})
}

// clean makes the entries safe to store and to print.
func (redact Redactor) clean(entries []entry) {
	joined := map[string]string{} // by source, because a secret may span lines
	for i, e := range entries {
		text, ok := redact(e.Text)
		if !ok {
			text = redacted
		}
		entries[i].Text = shorten(bounded.Printable(strings.Join(strings.Fields(withoutKeyShapes(text)), " ")), maxLength)
		joined[e.Source] += entries[i].Text + "\n"
	}
	for source, text := range joined {
		_, ok := redact(text)
		for i := range entries {
			if !ok && entries[i].Source == source {
				entries[i].Text = redacted
			}
		}
	}
}
