package target

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// envToken returns the token that the vault CLI would use, and the name of its source. Errors never contain the token.
func envToken() (token []byte, source string, err error) {
	const login = "set VAULT_TOKEN or run `vault login`"
	token, source = bytes.TrimSpace([]byte(os.Getenv("VAULT_TOKEN"))), "$VAULT_TOKEN"
	if len(token) == 0 {
		source = "~/.vault-token"
		home, err := os.UserHomeDir()
		if err == nil {
			token, err = bounded.ReadFile(filepath.Join(home, ".vault-token"), 1<<16)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, "", fmt.Errorf("--token-from-env cannot read %s (%w): %s", source, err, login)
		}
		token = bytes.TrimSpace(token)
	}
	if len(token) == 0 {
		return nil, "", errors.New("--token-from-env found no token in $VAULT_TOKEN or ~/.vault-token: " + login)
	}
	if string(token) == "null" ||
		bytes.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\'' || r == '{' }) {
		return nil, "", fmt.Errorf("--token-from-env: %s must contain only a Vault token: %s", source, login)
	}
	return token, source, nil
}
