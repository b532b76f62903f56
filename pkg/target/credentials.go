package target

import (
	"bytes"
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

// readCredentials reads tokenFile and sharesFile. A file without a usable secret is a warning, because most checks need
// neither and released versions ran with such a file. The operations that need the secret report the problem.
func (t *Target) readCredentials(file File) error {
	if file.TokenFile != "" {
		content, err := file.readSecret("tokenFile", file.TokenFile)
		if err != nil {
			return err
		}
		defer clear(content)
		t.admin, err = secretfile.ParseToken(content)
		if err != nil {
			t.adminErr = fmt.Errorf("tokenFile %s %w: %s", file.path(file.TokenFile), err, createToken)
			bounded.Warn(t.adminErr.Error())
			t.recordMissing(adminToken, t.adminErr.Error())
		} else {
			t.recordFound(adminToken, file.TokenFile)
		}
	}
	if file.SharesFile == "" {
		return nil
	}
	content, err := file.readSecret("sharesFile", file.SharesFile)
	if err != nil {
		return err
	}
	defer clear(content)
	var ignored []string
	t.fileKeys, ignored, err = secretfile.ParseKeys(content)
	name := "sharesFile " + file.path(file.SharesFile)
	for _, line := range ignored {
		bounded.Warn(name + ": " + line)
	}
	if err == nil {
		t.recordFound(unsealKeys, file.SharesFile)
		return nil
	}
	t.fileKeysErr = fmt.Errorf("%s %w: write one unseal key on each line, or save the output of `vault operator init`", name, err)
	if errors.Is(err, secretfile.ErrEmpty) {
		return t.fileKeysErr
	}
	bounded.Warn(t.fileKeysErr.Error())
	t.recordMissing(unsealKeys, t.fileKeysErr.Error())
	return nil
}

// unusableToken returns an error if tokenFile contains something other than a token, or the login failed. The user
// chose that token, so a more privileged one must not replace it. An empty file means that there is no token.
func (t *Target) unusableToken() error {
	if t.adminErr == nil || errors.Is(t.adminErr, secretfile.ErrEmpty) {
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
