package target

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"unicode"

	"github.com/vaultproof/vaultproof/pkg/bounded"
)

// CheckTokenFile verifies that the file given with -token-file holds one token, and returns its absolute path. Errors
// do not repeat a path that does not exist, because that may be the token itself.
func CheckTokenFile(path string) (string, error) {
	const create = "create it with `vault print token > FILE`"
	content, err := bounded.ReadFile(path, largestFile)
	defer clear(content)
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if err != nil {
		return "", fmt.Errorf("-token-file cannot be read (%w): give the path of a file, not a token, and %s", err, create)
	}
	token := bytes.TrimSpace(content)
	if len(token) == 0 {
		return "", fmt.Errorf("-token-file %s is empty: %s", path, create)
	}
	if bytes.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > unicode.MaxASCII || r == '"' || r == '{' }) {
		return "", fmt.Errorf("-token-file %s must contain only the token: %s", path, create)
	}
	return filepath.Abs(path)
}
