package bounded

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// LargestText is the size limit of a file that a user writes, in bytes. The bundle of all public CAs has 220 KiB.
const LargestText = 1 << 20

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Text converts the content of a text file to UTF-8 with LF line endings and no byte order mark. It accepts
// UTF-16 with a byte order mark, which is what redirection writes in Windows PowerShell. Errors start with the line.
func Text(content []byte) (string, error) {
	decoded, _, err := transform.Bytes(encoding.BOMOverride(transform.Nop), content)
	if err != nil {
		return "", fmt.Errorf("line 1: %w: save the file with the UTF-8 encoding", err)
	}
	text := lineEnds.Replace(string(decoded))
	text = strings.ReplaceAll(text, "\n\ufeff", "\n") // concatenated files keep their byte order marks
	number := 0
	for line := range strings.Lines(text) {
		number++
		if !utf8.ValidString(line) {
			return "", fmt.Errorf("line %d: the text is not UTF-8: save the file with the UTF-8 encoding", number)
		}
		if strings.ContainsRune(line, 0) {
			return "", fmt.Errorf("line %d: the text is not UTF-8, or contains a NUL character: save the file as UTF-8 without it", number)
		}
	}
	return text, nil
}

// Trim removes white space from both ends of a text, including the invisible characters that come with text
// copied from a web page.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || invisible(r) })
}

// invisible reports whether a character looks like a space, or like nothing, but is text to a parser.
func invisible(r rune) bool {
	return r > unicode.MaxASCII && unicode.Is(unicode.Zs, r) || r == '\u200b' || r == '\u2060' || r == '\ufeff'
}

var (
	// tokenOrHexKey matches Vault tokens, and unseal keys in hex.
	tokenOrHexKey = regexp.MustCompile(`(?i)\bhv[sbr]\.[\w.-]{4,}|\b[sbr]\.[a-z0-9]{24,}|\b[0-9a-f]{64,66}\b`)
	// longWord matches a whole word or path, so that a part of a path is not mistaken for a base64Key.
	longWord  = regexp.MustCompile(`[\w+/.-]{43,}=?`)
	base64Key = regexp.MustCompile(`^[A-Za-z0-9+/]{43}[A-Za-z0-9+/=]$`)
)

// Redact replaces anything that looks like a Vault token or an unseal key. Users paste those into the wrong field,
// and messages end up in CI logs.
func Redact(text string) string {
	const redacted = "[redacted]"
	return longWord.ReplaceAllStringFunc(tokenOrHexKey.ReplaceAllString(text, redacted), func(word string) string {
		return base64Key.ReplaceAllString(word, redacted)
	})
}

var warned sync.Map

// Warn logs a warning about a file. A command may read the same file several times, so each distinct
// warning is logged once per process.
func Warn(message string) {
	if _, repeated := warned.LoadOrStore(message, true); !repeated {
		slog.Warn(message)
	}
}
