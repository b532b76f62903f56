package leak

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"io"
	"regexp"
	"slices"
)

// Kind is a type of secret that gives control of a Vault.
type Kind string

// The kinds, as messages name them.
const (
	UnsealKey   Kind = "unseal key"
	RecoveryKey Kind = "recovery key"
	RootToken   Kind = "root token"
)

// Evidence is the reason to believe that a value is of a [Kind]. A greater value is stronger.
type Evidence int

const (
	// Format means that the value has the right format, but no name states what it is.
	Format Evidence = iota + 1
	// Label means that the value also has a name such as unseal-key or vault-root.
	Label
	// InitOutput means that the value is a key in the output of vault operator init.
	InitOutput
)

// Shape describes a secret that was recognized without knowing its value. It contains no part of the secret, and does
// not identify the Vault that the secret belongs to.
type Shape struct {
	Kind     Kind
	Evidence Evidence
}

// Recognize is like [Scanner.ScanBytes], and also returns the strongest shape of each kind in the value, including its
// encoded and compressed parts. name is the value's name, such as an environment variable, and owner is the name of the
// object that holds it. The scanner does not need any needles.
func (s *Scanner) Recognize(owner, name string, value []byte) ([]Match, []Shape) {
	shapes := namedShapes(owner, name, value)
	pass := &search{Scanner: s, seen: map[key]bool{}, shapes: &shapes}
	found, _ := pass.read(bytes.NewReader(value)) // a bytes.Reader does not fail
	return found, shapes
}

// RecognizeStream is like [Scanner.Recognize] for a stream without a name. With an error, it returns what it found before.
func (s *Scanner) RecognizeStream(r io.Reader) ([]Match, []Shape, error) {
	var shapes []Shape
	found, err := (&search{Scanner: s, seen: map[key]bool{}, shapes: &shapes}).read(r)
	return found, shapes, err
}

// withShape keeps the strongest shape of each kind.
func withShape(shapes []Shape, shape Shape) []Shape {
	i := slices.IndexFunc(shapes, func(s Shape) bool { return s.Kind == shape.Kind })
	if i < 0 {
		return append(shapes, shape)
	}
	shapes[i].Evidence = max(shapes[i].Evidence, shape.Evidence)
	return shapes
}

const (
	// A key has 32 bytes, and Shamir's scheme adds one to each share. Few other secrets have 33.
	keySize, shareSize = 32, 33
	// longestShape is how far a label and its secret may extend, in bytes.
	longestShape = 320

	// separator matches the text between a label and its value in text, YAML, JSON, escaped JSON and terminal output.
	separator = `(?:[\s"':=\[|>-]|\\+[nrt"]|(?:\x1b|\\u001b)\[\d*m)+`
	// assigned also allows for the name and value fields of an environment variable in a manifest.
	assigned  = separator + `(?:(?:,` + separator + `)?value` + separator + `)?`
	keyText   = `([A-Za-z0-9+/]{43,}={0,2})`
	keyLabel  = `(?:[ _.-]?(?:key|share)s?)?(?:[ _.-]?(?:\d{1,3}|b64|hex))?`
	tokenText = `(hvs\.[\w-]{24,}|s\.[A-Za-z0-9]{24}\b)`
)

// pattern recognizes a secret in text. Its expression is tried only where one of the anchors occurs, because a search
// with the expression itself is far slower than the rest of the scanner.
type pattern struct {
	// anchors begin one byte after the match, so that one of them covers both "Unseal" and "unseal".
	anchors []string
	// expression has the secret in its first group.
	expression *regexp.Regexp
	// accept receives the secret, and the byte before the match.
	accept func(secret []byte, previous byte) bool
	shape  Shape
}

var patterns = []pattern{
	{
		[]string{"nseal"}, regexp.MustCompile(`^(?:Unseal Key \d+|unseal_keys_(?:b64|hex))` + separator + keyText),
		anyKey, Shape{UnsealKey, InitOutput},
	},
	{
		[]string{"ecovery"}, regexp.MustCompile(`^(?:Recovery Key \d+|recovery_keys_(?:b64|hex|base64))` + separator + keyText),
		anyKey, Shape{RecoveryKey, InitOutput},
	},
	{ // the response of sys/init
		[]string{"eys_base64"}, regexp.MustCompile(`^keys_base64` + separator + keyText),
		func(secret []byte, previous byte) bool { return previous == '"' && keyLength(secret) > 0 }, Shape{UnsealKey, InitOutput},
	},
	{ // a checksum annotation, such as checksum/unseal-keys, has the format of a single key in hex
		[]string{"nseal", "NSEAL"}, regexp.MustCompile(`^(?i:unseal` + keyLabel + `)(?: -[a-z-]+(?:=\S+)?)*` + assigned + keyText),
		func(secret []byte, _ byte) bool { return len(secret) != 2*keySize && keyLength(secret) > 0 }, Shape{UnsealKey, Label},
	},
	{ // other products have recovery keys too
		[]string{"ecovery", "ECOVERY"}, regexp.MustCompile(`^(?i:recovery` + keyLabel + `)` + assigned + keyText),
		func(secret []byte, _ byte) bool { return keyLength(secret) == shareSize }, Shape{RecoveryKey, Label},
	},
	{
		[]string{"oot", "OOT"}, regexp.MustCompile(`^(?i:root(?:[ _.-]?token)?(?:[_-]id)?)` + assigned + tokenText),
		func(secret []byte, _ byte) bool { return randomToken(secret) }, Shape{RootToken, Label},
	},
	{ // Since Vault 1.10 only root tokens are this short. The others contain such an ID, after a length byte.
		[]string{"vs."}, regexp.MustCompile(`^(hvs\.[A-Za-z0-9]{24})(?:$|[^\w.-])`),
		func(secret []byte, previous byte) bool { return int(previous) != len(secret) && randomToken(secret) }, Shape{RootToken, Format},
	},
}

// recognize searches the buffer for shapes, as far as the longest one would be complete.
func (l *layer) recognize() {
	limit := len(l.buffer)
	if l.shapes == nil {
		l.shaped = limit
		return
	}
	if l.err == nil {
		limit -= longestShape
	}
	if limit <= l.shaped {
		return
	}
	for i := range patterns {
		if p := &patterns[i]; !slices.Contains(*l.shapes, p.shape) && p.occurs(l.buffer, l.shaped, limit) {
			*l.shapes = withShape(*l.shapes, p.shape)
		}
	}
	l.shaped = limit
}

// occurs reports whether a match begins in text[from:limit].
func (p *pattern) occurs(text []byte, from, limit int) bool {
	for _, anchor := range p.anchors {
		for at := from; at < limit; at++ {
			i := bytes.Index(text[at+1:min(limit+len(anchor), len(text))], []byte(anchor))
			if i < 0 {
				break
			}
			at += i
			var previous byte
			if at > 0 {
				previous = text[at-1]
			}
			match := p.expression.FindSubmatch(text[at:min(at+longestShape, len(text))])
			if match != nil && p.accept(match[1], previous) && !isDigest(text[max(0, at-contextSize):at], match[1]) {
				return true
			}
		}
	}
	return false
}

// digestPrefix matches the text before the label of a key in "checksum/unseal-keys" or "sha256 of the unseal key".
var digestPrefix = regexp.MustCompile(`(?i)(?:checksum|hash|digest|sha256)(?:[/_.-](?:vault-)?| of (?:the )?)$`)

func isDigest(before, value []byte) bool {
	return keyLength(value) == keySize && digestPrefix.Match(before)
}

func anyKey(secret []byte, _ byte) bool { return keyLength(secret) > 0 }

// keyLength returns the size of the key that text encodes, or 0 if it is not a key. The key may be encoded twice, as in
// the manifest of a Secret.
func keyLength(text []byte) int {
	for range 2 {
		raw, err := hex.AppendDecode(nil, text)
		if err != nil {
			if raw, err = base64.StdEncoding.AppendDecode(nil, text); err != nil {
				return 0
			}
		}
		// A random key has about 30 distinct bytes, and some that are not ASCII. A placeholder does not.
		if (len(raw) == keySize || len(raw) == shareSize) && distinct(raw) >= 20 && slices.Max(raw) > '~' {
			return len(raw)
		}
		text = bytes.TrimSpace(raw)
	}
	return 0
}

// randomToken rejects placeholders. A real token has about 23 distinct characters.
func randomToken(token []byte) bool { return distinct(token) >= 13 }

func distinct(text []byte) (n int) {
	var seen [256]bool
	for _, b := range text {
		if !seen[b] {
			seen[b] = true
			n++
		}
	}
	return n
}
