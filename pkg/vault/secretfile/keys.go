package secretfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	// wholeKey is the length of a Vault's only key, and keyShare that of one among several, in bytes.
	wholeKey, keyShare = 32, 33
	// shortestEncryptedKey is a lower bound for an unseal key that is encrypted with PGP, in bytes.
	shortestEncryptedKey = 100
	// maxIgnored limits the warnings about one key file.
	maxIgnored = 10
	// maxKeys is the largest number of keys that Vault issues.
	maxKeys = 255
)

var (
	// labeledKey matches the label of a key in the output of vault operator init and rekey, or in an environment file.
	labeledKey = regexp.MustCompile(`(?i)^\W*(?:[a-z]+[ _-])*key[ _-]?\d+\W*[:=]`)
	// keyList starts a list of keys in the YAML or JSON output of vault operator init.
	keyList = regexp.MustCompile(`(unseal|recovery)_keys_(b64|hex)|keys_base64`)
	// keyField matches the JSON pointer of a key in an array, or in the output of the CLI or the HTTP API.
	keyField = regexp.MustCompile(`^(/(unseal|recovery)_keys_(b64|hex)|/(recovery_)?keys(_base64)?)?/\d+$`)
	pemBlock = regexp.MustCompile(`-----BEGIN [A-Z ]*(CERTIFICATE|KEY)-----[^-]*-----END [A-Z ]+-----`)
	// word includes the punctuation of a token, so that a part of one is not mistaken for a key.
	word = regexp.MustCompile(`[\w+/][\w+/.-]*=*`)
	// encoded matches a word that may be a key, or what is left of one.
	encoded = regexp.MustCompile(`^[A-Za-z0-9+/]{22,}=*$`)
)

// keyFile collects the distinct keys of a file.
type keyFile struct {
	// literal accepts keys only as Vault prints them.
	literal bool
	// secret means that the file is a Kubernetes Secret.
	secret  bool
	keys    [][]byte
	seen    map[string]string // the location of each decoded key
	ignored []string
}

// part is a key file, or a value in it.
type part struct {
	*keyFile
	// where is the location of the value; empty for the file.
	where string
	// mixed means that other text and duplicates are expected, and need no warning.
	mixed bool
	// decoded means that the value was encoded in base64.
	decoded bool
}

// ParseKeys extracts the unseal or recovery keys from the content of a key file: keys in hex or base64, the output of
// vault operator init in any format, or JSON or a Kubernetes Secret that has those under any names. ignored describes
// the input that is not used. Neither it nor the error repeats a key.
func ParseKeys(content []byte) (keys [][]byte, ignored []string, err error) {
	if bytes.Contains(content, []byte("ENC[AES256_GCM,")) { // each of its IVs looks like a key
		return nil, nil, errors.New("is encrypted with SOPS: pass <(sops -d FILE) instead")
	}
	f := keyFile{seen: map[string]string{}, secret: secretKind.Match(content)}
	err = part{keyFile: &f}.read(content)
	switch {
	case err != nil:
		return nil, nil, err
	case len(f.keys) == 0:
		return nil, f.ignored, errors.New("contains no unseal key")
	case len(f.keys) > maxKeys:
		return nil, nil, fmt.Errorf("contains %d keys, but the limit is %d", len(f.keys), maxKeys)
	}
	return f.keys, f.ignored, nil
}

// FindKeys returns the keys in a text that may be something else. Unlike ParseKeys, it takes no arbitrary value of JSON
// for a key, and no key that is encoded twice, which an unsealer could not submit.
func FindKeys(content []byte) [][]byte {
	f := keyFile{seen: map[string]string{}, literal: true}
	_ = part{keyFile: &f}.read(content)
	return f.keys
}

func (p part) read(content []byte) error {
	text, err := secretText(content)
	if err == nil && isJSON(text) {
		text, err = p.readJSON(text)
	}
	if err != nil {
		return err
	}
	if !p.literal {
		text = pemBlock.ReplaceAllStringFunc(text, onlyLineBreaks) // its last line can have the length of a key
	}
	if !p.literal && secretKind.MatchString(text) {
		text, p.mixed, p.secret = withoutMetadata(text), true, true
	}
	p.readLines(text)
	return nil
}

// readJSON reads the values at the start of a text, and returns the rest with its original line numbers.
func (p part) readJSON(text string) (rest string, err error) {
	start := strings.IndexAny(text, "{[")
	in := jsontext.NewDecoder(strings.NewReader(text[start:]), jsontext.AllowDuplicateNames(true))
	for in.StackDepth() > 0 || in.PeekKind() == '{' || in.PeekKind() == '[' {
		token, err := in.ReadToken()
		if err != nil {
			end := int64(len(text))
			if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
				end = min(end, int64(start)+syntax.ByteOffset)
			}
			return "", fmt.Errorf("has invalid JSON on line %d", 1+strings.Count(text[:end], "\n"))
		}
		container, position := in.StackIndex(in.StackDepth())
		if isName := container == '{' && position%2 == 1; isName || token.Kind() != '"' {
			continue
		}
		value := token.String()
		if len(value) < wholeKey {
			continue
		}
		pointer := in.StackPointer()
		where := "entry " + bounded.Redact(pointer.LastToken())
		if container == '[' {
			where = fmt.Sprint("key ", position)
		}
		inner := part{p.keyFile, cmp.Or(p.where, where), true, p.decoded}
		switch {
		case keyField.MatchString(string(pointer)):
			inner.add(inner.where, value)
		case !p.literal && !strings.Contains(string(pointer), "/metadata/"):
			_ = inner.read([]byte(value)) // most values are something else
		}
	}
	end := start + int(in.InputOffset())
	return onlyLineBreaks(text[:end]) + text[end:], nil
}

func onlyLineBreaks(text string) string { return strings.Repeat("\n", strings.Count(text, "\n")) }

func (p part) readLines(text string) {
	lines, words := strings.Split(text, "\n"), map[int][]string{}
	// recognized means that the file has values that can only be keys.
	recognized := false
	for i, line := range lines {
		lines[i], _, _ = strings.Cut(" "+strings.Join(strings.Fields(bounded.Trim(line)), " "), " #")
		for _, w := range word.FindAllString(lines[i], -1) {
			if w = strings.TrimSuffix(w, "."); encoded.MatchString(w) {
				words[i] = append(words[i], w)
				recognized = recognized || labeledKey.MatchString(lines[i]) || len(DecodeKey(w)) == keyShare
			}
		}
	}
	// Vault prints instructions and the root token next to the keys, and in YAML each key twice.
	printed := keyList.MatchString(text) || slices.ContainsFunc(lines, labeledKey.MatchString)
	for i, line := range lines {
		where, labeled := cmp.Or(p.where, fmt.Sprint("line ", i+1)), labeledKey.MatchString(line)
		if len(words[i]) == 0 && word.MatchString(line) && (labeled || !printed) && !p.mixed {
			p.ignore(where, notAKey)
		}
		for _, w := range words[i] {
			switch key := DecodeKey(w); {
			case !labeled && printed && p.seen[string(key)] != "":
			case !labeled && recognized && len(key) == wholeKey && len(w) == hex.EncodedLen(wholeKey):
				p.ignore(where, "64 hex digits that appear to be a checksum, or a key that is cut off")
			default:
				p.add(where, w)
			}
		}
	}
}

const notAKey = "text that is not an unseal key in hex or base64"

// add records a key, or why the text is ignored.
func (p part) add(where, text string) {
	key := DecodeKey(text)
	// Kubernetes encodes each value of a Secret once more. There, text with the length of a key is usually a password.
	_, notText := bounded.Text(key)
	if !p.literal && len(key) > 0 && notText == nil && (!isKey(key) || p.secret && !p.decoded && isPrintable(key)) {
		before := len(p.keys)
		_ = part{p.keyFile, where, true, true}.read(key) // it may be something else
		if len(p.keys) > before || p.mixed {
			return
		}
	}
	switch {
	case len(key) >= shortestEncryptedKey:
		p.ignore(where, "a key that appears to be encrypted: decrypt it with `base64 -d | gpg -dq`")
	case !isKey(key) && encoded.MatchString(text) && len(text) != hex.EncodedLen(wholeKey):
		p.ignore(where, fmt.Sprintf("%s: it has %d characters, and a key has 44 in base64, or 64 or 66 in hex", notAKey, len(text)))
	case !isKey(key):
		p.ignore(where, notAKey)
	case p.seen[string(key)] == "":
		p.keys = append(p.keys, []byte(text))
		p.seen[string(key)] = where
	case !p.mixed:
		p.ignore(where, "a duplicate of "+p.seen[string(key)])
	}
}

// isPrintable is practically never true for the random bytes of a key.
func isPrintable(decoded []byte) bool {
	return !slices.ContainsFunc(decoded, func(b byte) bool { return b > '~' || b < ' ' && b != '\n' })
}

func (f *keyFile) ignore(where, what string) {
	problem := where + ": ignoring " + what
	switch {
	case len(f.ignored) == maxIgnored:
		f.ignored = append(f.ignored, where+": too many warnings: the rest are not shown")
	case len(f.ignored) < maxIgnored && !slices.Contains(f.ignored, problem):
		f.ignored = append(f.ignored, problem)
	}
}

// DecodeKey decodes hex or base64, in the order that Vault tries them. It returns nil for any other text.
func DecodeKey(text string) []byte {
	if key, err := hex.DecodeString(text); err == nil {
		return key
	}
	if key, err := base64.StdEncoding.DecodeString(text); err == nil {
		return key
	}
	return nil
}

func isKey(key []byte) bool { return len(key) == wholeKey || len(key) == keyShare }

// KeyCount counts distinct unseal keys by their format.
type KeyCount struct {
	// Shares are from a Vault with several keys, and Whole from one with a single key, which is a byte shorter.
	Shares, Whole int
}

// Total returns the number of keys.
func (c KeyCount) Total() int { return c.Shares + c.Whole }

// CountKeys counts the distinct unseal keys that FindKeys finds in texts.
func CountKeys(texts ...[]byte) (count KeyCount) {
	seen := map[string]bool{}
	for _, text := range texts {
		for _, written := range FindKeys(text) {
			key := DecodeKey(string(written))
			switch {
			case seen[string(key)]:
			case len(key) == keyShare:
				count.Shares++
			default:
				count.Whole++
			}
			seen[string(key)] = true
		}
	}
	return count
}
