package errortext

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// WithoutSecrets redacts an error, because a token or an unseal key may have been passed in place of any argument. Only
// the keys among the arguments are redacted: a digest or a path from another source can have the same form.
func WithoutSecrets(err error, args []string) string {
	text := vaulthcl.RedactLog(string(report.Redact([]byte(err.Error()))))
	for _, arg := range args {
		for _, word := range argumentWord.FindAllString(arg, -1) {
			if bounded.Redact(word) == "[redacted]" && !isPath(word) {
				text = regexp.MustCompile(`(?i)`+regexp.QuoteMeta(strings.TrimSuffix(word, "="))+`=?`).ReplaceAllString(text, "[redacted]")
			}
		}
	}
	return text
}

// argumentWord matches the parts of an argument that may be a key, as in --flag=KEY or KEY,KEY. It includes a prefix
// such as sha256:, which shows that the rest is not a key.
var argumentWord = regexp.MustCompile(`[\w+/][\w+/.:-]*=?`)

// isPath reports whether a word names a file in an existing directory. The base64 alphabet includes the slash.
func isPath(word string) bool {
	dir := filepath.Dir(word)
	_, err := os.Stat(dir)
	return err == nil && dir != "." && dir != "/"
}
