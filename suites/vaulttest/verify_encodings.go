package vaulttest

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"html"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// distinctive is the length from which a text does not occur in a response by coincidence.
const distinctive = 8

// reversibleForms returns the encodings from which a value can be recovered.
func reversibleForms(value string) []string {
	escaped, _ := json.Marshal(value) // a string never fails
	quoted := strconv.Quote(value)
	return []string{
		value, strings.TrimSpace(value), string(escaped[1 : len(escaped)-1]), quoted[1 : len(quoted)-1],
		url.QueryEscape(value), html.EscapeString(value), hex.EncodeToString([]byte(value)),
		base64.RawStdEncoding.EncodeToString([]byte(value)), base64.RawURLEncoding.EncodeToString([]byte(value)),
	}
}

// digestForms returns the beginnings of a value's digests, because applications often shorten a fingerprint.
func digestForms(value string) (forms []string) {
	data := []byte(value)
	a, b, c, d := sha256.Sum256(data), sha512.Sum512(data), sha1.Sum(data), md5.Sum(data)
	for _, digest := range [][]byte{a[:], b[:], c[:], d[:]} {
		fingerprint := hex.EncodeToString(digest)[:distinctive]
		forms = append(forms, fingerprint, strings.ToUpper(fingerprint),
			base64.StdEncoding.EncodeToString(digest)[:distinctive], base64.URLEncoding.EncodeToString(digest)[:distinctive])
	}
	return forms
}

var (
	jsonString       = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	base64Text       = regexp.MustCompile(`[A-Za-z0-9+/_-]{12,}`)
	toStandardBase64 = strings.NewReplacer("-", "+", "_", "/")
)

// decoded returns a body followed by its decoded parts, because JSON and HTML can escape a text in many ways, and
// the base64 of a value depends on what precedes it.
func decoded(body string) string {
	parts := []string{body}
	if strings.Contains(body, "&") {
		parts = append(parts, html.UnescapeString(body))
	}
	if strings.Contains(body, `\`) {
		for _, literal := range jsonString.FindAllString(body, -1) {
			var text string
			_ = json.Unmarshal([]byte(literal), &text) // an invalid literal adds nothing
			parts = append(parts, text)
		}
	}
	for _, encoded := range base64Text.FindAllString(body, -1) {
		text, err := base64.RawStdEncoding.DecodeString(toStandardBase64.Replace(encoded))
		if err == nil && utf8.Valid(text) {
			parts = append(parts, string(text))
		}
	}
	return strings.Join(parts, "\n")
}

// containsForm reports whether a text contains a form. A short form must not be part of a longer word or number.
func containsForm(text, form string) bool {
	if len(form) >= distinctive {
		return strings.Contains(text, form)
	}
	for from := 0; form != ""; {
		index := strings.Index(text[from:], form)
		if index < 0 {
			break
		}
		start, end := from+index, from+index+len(form)
		if (start == 0 || alphabetOf(text[start-1]) == "") && (end == len(text) || alphabetOf(text[end]) == "") {
			return true
		}
		from = start + 1
	}
	return false
}

// alphabetOf returns the characters that can replace a letter or digit, so that a number stays a number without a
// leading zero, and a hexadecimal key stays hexadecimal. It returns "" for any other character.
func alphabetOf(c byte) string {
	if c == '0' {
		c = '1'
	}
	for _, alphabet := range []string{"123456789", "abcdef", "ghijklmnopqrstuvwxyz", "ABCDEF", "GHIJKLMNOPQRSTUVWXYZ"} {
		if strings.IndexByte(alphabet, c) >= 0 {
			return alphabet
		}
	}
	return ""
}

// similarValue returns a random value that usable accepts. It prefers to change only the end, because an application
// may validate the length or a prefix. It returns "" if it finds none.
func similarValue(value string, usable func(string) bool) string {
	for _, change := range []struct {
		characters int
		suffix     string
	}{{distinctive, ""}, {len(value), ""}, {len(value), "1"}} {
		for range 20 {
			text, left := []byte(value+change.suffix), change.characters
			for i, c := range slices.Backward(text) {
				alphabet := alphabetOf(c)
				if alphabet != "" && left > 0 {
					text[i] = alphabet[rand.IntN(len(alphabet))]
					left--
				}
			}
			if usable(string(text)) {
				return string(text)
			}
		}
	}
	return ""
}
