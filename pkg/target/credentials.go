package target

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// createToken is the fix for every problem with a token file.
const createToken = "create it with `vault token create -policy POLICY -field token > FILE`"

// adminToken is the key of the token file in [Target.Found] and [Target.Unseen], and unsealKeys that of the key file.
const (
	adminToken = "admin token"
	unsealKeys = "shares of the seal"
)

// checkTokenFile verifies that the file given with --token-file contains a token, and returns its absolute path. The file
// may contain only the token, or the output of vault token create, vault login or vault operator init in any format.
// Errors do not repeat a path that does not exist, because that may be the token itself.
func checkTokenFile(path string) (string, error) {
	token, err := secretfile.ReadToken("--token-file", path)
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, createToken)
	}
	clear(token)
	return filepath.Abs(bounded.ExpandHome(path))
}

// checkKeysFile is checkTokenFile for --keys-file.
func checkKeysFile(path string) (string, error) {
	keys, err := secretfile.ReadKeys("--keys-file", path)
	if err != nil {
		return "", err
	}
	for _, key := range keys {
		clear(key)
	}
	return filepath.Abs(bounded.ExpandHome(path))
}

// readCredentials reads tokenFile and sharesFile. An unusable file is an error: a run would otherwise skip the checks
// that need it, or replace the user's token with a more privileged one.
func (t *Target) readCredentials(file File) (err error) {
	if file.TokenFile != "" {
		t.admin, err = secretfile.ReadToken("tokenFile", file.path(file.TokenFile))
		if err != nil {
			return file.secretError(fmt.Errorf("%w: %s", err, createToken))
		}
		t.recordFound(adminToken, file.TokenFile)
	}
	if file.SharesFile != "" {
		t.fileKeys, err = secretfile.ReadKeys("sharesFile", file.path(file.SharesFile))
		if err != nil {
			return file.secretError(err)
		}
		t.recordFound(unsealKeys, file.SharesFile)
	}
	return nil
}

// secretError adds where a missing file was expected. It cannot repeat the path, which may be the secret itself.
func (f File) secretError(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; a relative path in the target file starts at %s", err, cmp.Or(f.dir, "."))
	}
	return err
}

// unusableToken returns an error if the login failed. The user chose that token, so a more privileged one must not
// replace it.
func (t *Target) unusableToken() error {
	if t.adminErr == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNoPrivilege, t.adminErr)
}

// verifyToken looks up the admin token on an unsealed pod, so that an expired or mistyped token is reported as
// such. It only warns: a valid token without the default policy may not look itself up.
func (t *Target) verifyToken(ctx context.Context) {
	if len(t.admin) == 0 {
		return
	}
	states, _ := t.State(ctx) // callers report pods that do not respond
	i := slices.IndexFunc(states, PodState.Unsealed)
	if i < 0 {
		return
	}
	client, done, err := t.Pod(ctx, states[i].Pod.Name)
	if err != nil {
		return
	}
	defer done()
	client.SetToken(string(t.admin))
	_, err = client.Auth().Token().LookupSelfWithContext(ctx)
	if vaultclient.Forbidden(err) {
		const problem = "is rejected by Vault (HTTP 403 from auth/token/lookup-self): " +
			"check that it has not expired and belongs to this Vault"
		source := t.seen.facts[adminToken]
		t.recordFound(adminToken, source+", which "+problem)
		if t.explicit.TokenFile != "" {
			source = t.explicit.path(t.explicit.TokenFile)
		}
		bounded.Warn("the token in " + source + " " + problem)
	}
}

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
