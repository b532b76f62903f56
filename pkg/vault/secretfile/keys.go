package secretfile

import (
	"encoding/base64"
	"encoding/hex"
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
)

var (
	// labeledKey matches the label of a key in the output of vault operator init and rekey, or in an environment file.
	labeledKey = regexp.MustCompile(`(?i)^\W*(?:[a-z]+[ _-])*key[ _-]?\d+\W*[:=]`)
	// keyList starts a list of keys in the YAML or JSON output of vault operator init.
	keyList = regexp.MustCompile(`(unseal|recovery)_keys_(b64|hex)|keys_base64`)
	// word includes the punctuation of a token, so that a part of one is not mistaken for a key.
	word = regexp.MustCompile(`[\w+/][\w+/.-]*=*`)
	// encoded matches a word that may be a key, or what is left of one.
	encoded = regexp.MustCompile(`^[A-Za-z0-9+/]{22,}=*$`)
)

// keyFile collects the distinct keys of a file.
type keyFile struct {
	keys    [][]byte
	seen    map[string]string // the location of each decoded key
	ignored []string
}

// ParseKeys extracts the unseal or recovery keys from the content of a key file: keys in hex or base64, or the
// output of vault operator init in any format. ignored describes the input that is not used. Neither it nor the error
// repeats any of the content.
func ParseKeys(content []byte) (keys [][]byte, ignored []string, err error) {
	text, err := secretText(content)
	if err != nil {
		return nil, nil, err
	}
	f := keyFile{seen: map[string]string{}}
	if !isJSON(text) {
		f.readLines(text)
	} else if err := f.readJSON(text); err != nil {
		return nil, nil, err
	}
	if len(f.keys) == 0 {
		err = errors.New("contains no unseal key")
	}
	return f.keys, f.ignored, err
}

func (f *keyFile) readJSON(text string) error {
	var keys []string
	if strings.HasPrefix(bounded.Trim(text), "[") {
		if err := decodeJSON(text, &keys); err != nil {
			return err
		}
	} else {
		// The CLI and the HTTP API use different names. Both print each key in base64 and in hex.
		var output struct {
			Unseal      []string `json:"unseal_keys_b64"`
			Recovery    []string `json:"recovery_keys_b64"`
			APIUnseal   []string `json:"keys_base64"`
			APIRecovery []string `json:"recovery_keys_base64"`

			UnsealHex      []string `json:"unseal_keys_hex"`
			RecoveryHex    []string `json:"recovery_keys_hex"`
			APIUnsealHex   []string `json:"keys"`
			APIRecoveryHex []string `json:"recovery_keys"`
		}
		if err := decodeJSON(text, &output); err != nil {
			return err
		}
		keys = slices.Concat(output.Unseal, output.Recovery, output.APIUnseal, output.APIRecovery)
		if len(keys) == 0 {
			keys = slices.Concat(output.UnsealHex, output.RecoveryHex, output.APIUnsealHex, output.APIRecoveryHex)
		}
	}
	for i, key := range keys {
		f.add(fmt.Sprintf("key %d", i+1), key)
	}
	return nil
}

func (f *keyFile) readLines(text string) {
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
		where, labeled := fmt.Sprintf("line %d", i+1), labeledKey.MatchString(line)
		if len(words[i]) == 0 && word.MatchString(line) && (labeled || !printed) {
			f.ignore(where, notAKey)
		}
		for _, w := range words[i] {
			switch key := DecodeKey(w); {
			case !labeled && printed && f.seen[string(key)] != "":
			case !labeled && recognized && len(key) == wholeKey && len(w) == hex.EncodedLen(wholeKey):
				f.ignore(where, "64 hex digits that appear to be a checksum, or a key that is cut off")
			default:
				f.add(where, w)
			}
		}
	}
}

const notAKey = "text that is not an unseal key in hex or base64"

// add records a key, or why the text is ignored.
func (f *keyFile) add(where, text string) {
	switch key := DecodeKey(text); {
	case len(key) >= shortestEncryptedKey:
		f.ignore(where, "a key that appears to be encrypted: decrypt it with `base64 -d | gpg -dq`")
	case isKey(DecodeKey(bounded.Trim(string(key)))) && !isKey(key):
		f.ignore(where, "a key that is encoded twice, as in a Kubernetes Secret: decode it with `base64 -d`")
	case !isKey(key) && encoded.MatchString(text):
		f.ignore(where, fmt.Sprintf("%s: it has %d characters, and a key has 44 in base64, or 64 or 66 in hex", notAKey, len(text)))
	case !isKey(key):
		f.ignore(where, notAKey)
	case f.seen[string(key)] != "":
		f.ignore(where, "a duplicate of "+f.seen[string(key)])
	default:
		f.keys = append(f.keys, []byte(text))
		f.seen[string(key)] = where
	}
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

// CountKeys counts the distinct unseal keys in texts of any format that ParseKeys accepts.
func CountKeys(texts ...[]byte) (count KeyCount) {
	seen := map[string]bool{}
	for _, text := range texts {
		keys, _, _ := ParseKeys(text) // a text may be something else
		for _, written := range keys {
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
