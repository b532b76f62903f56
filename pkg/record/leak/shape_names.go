package leak

import (
	"bytes"
	"regexp"
	"strings"
)

// longestKeyList is the size up to which a value may be a list of keys, in bytes.
const longestKeyList = 4 << 10

var (
	// keyName matches names such as UNSEAL_KEY, unsealKey1 and vault-recovery-0.
	keyName = regexp.MustCompile(`(unseal|recovery)(?:[_.-]?(?:key|share)|[_.-]?\d+$|$)`)
	// numberedName matches generic names such as key1, whose meaning follows from the object's name.
	numberedName = regexp.MustCompile(`^(?:vault[_.-]?)?(?:keys?|shares?|value)?[_.-]?\d*$`)
	keyWord      = regexp.MustCompile(`unseal|recovery`)
	productWord  = regexp.MustCompile(`vault|bao`)
	shareWord    = regexp.MustCompile(`key|share|shamir`)
	digestWord   = regexp.MustCompile(`checksum|hash|digest|sha\d`)
	onlyToken    = regexp.MustCompile(`^` + tokenText + `$`)
)

// namedShapes recognizes a value that is only a token or a list of keys, by its name and its owner's name.
func namedShapes(owner, name string, value []byte) []Shape {
	if len(value) > longestKeyList {
		return nil
	}
	owner, name = strings.ToLower(owner), strings.ToLower(name)
	if token := bytes.TrimSpace(value); onlyToken.Match(token) && randomToken(token) && strings.Contains(owner+" "+name, "root") {
		return []Shape{{RootToken, Label}}
	}
	size := listedKeyLength(value)
	if size == 0 || digestWord.MatchString(name) {
		return nil
	}
	word := ""
	if match := keyName.FindStringSubmatch(name); match != nil {
		word = match[1]
	} else if numberedName.MatchString(name) {
		word = keyWord.FindString(owner)
	}
	both := owner + " " + name
	switch product := productWord.MatchString(both); {
	case word == "unseal":
		return []Shape{{UnsealKey, Label}}
	case word == "recovery" && (product || size == shareSize):
		return []Shape{{RecoveryKey, Label}}
	case size == shareSize && (strings.Contains(both, "unseal") || product && shareWord.MatchString(both)):
		return []Shape{{UnsealKey, Format}}
	}
	return nil
}

// listedKeyLength returns the size of the keys in a value that contains nothing else, or 0.
func listedKeyLength(value []byte) (size int) {
	for word := range bytes.FieldsFuncSeq(value, func(r rune) bool { return strings.ContainsRune(" \t\r\n,;\"'[]-", r) }) {
		size = keyLength(word)
		if size == 0 {
			break
		}
	}
	return size
}
