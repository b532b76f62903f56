package target

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// AdminTokenNeedle is the name of the admin token among [Target.Needles].
const AdminTokenNeedle = "admin token"

// Needles returns the secrets to scan for and redact: the admin token, the keys in the keys file, and every unseal key
// and token in the key store. It skips a secret without an enabled version, such as a destroyed root token. A secret
// that cannot be read is an error, because a scan would miss it. With an error, Needles returns the other secrets.
func (t *Target) Needles(ctx context.Context) ([]leak.Needle, error) {
	var needles []leak.Needle
	if len(t.admin) > 0 {
		needles = append(needles, leak.Needle{Name: AdminTokenNeedle, Value: t.admin})
	}
	for i, key := range t.fileKeys {
		needles = append(needles, leak.Needle{
			Name: fmt.Sprintf("key %d of the keys file", i+1), Value: secretfile.DecodeKey(string(key)), Kind: leak.UnsealKey,
		})
	}
	names, err := t.CustodySecrets(ctx)
	if errors.Is(err, ErrNoCustody) && len(needles) > 0 {
		return needles, nil
	}
	if err != nil {
		return needles, t.withTokenHint(err)
	}
	var failed error
	for _, name := range names {
		suffix := strings.TrimPrefix(name, t.CustodyPrefix+"-")
		if !strings.HasPrefix(suffix, ShareSecret) && !strings.HasSuffix(suffix, tokenSuffix) {
			continue // a bootstrap lock or proof, which is not secret
		}
		payload, err := t.Secret(ctx, suffix)
		if errors.Is(err, custody.ErrNotFound) {
			continue
		}
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		needles = append(needles, needlesOf(suffix, payload)...)
	}
	if len(needles) == 0 && failed == nil {
		return nil, fmt.Errorf("the key store contains no token or unseal key with the prefix %s- to search for", t.CustodyPrefix)
	}
	return needles, failed
}

// needlesOf returns the needles for a payload. An unseal key is decoded first, because its bytes are the secret in
// any encoding.
func needlesOf(name string, payload []byte) []leak.Needle {
	text := strings.TrimSpace(string(payload))
	if name == RootTokenSecret {
		return []leak.Needle{{Name: name, Value: []byte(text), Kind: leak.RootToken}}
	}
	if !strings.HasPrefix(name, ShareSecret) {
		return []leak.Needle{{Name: name, Value: []byte(text)}}
	}
	for _, decode := range []func(string) ([]byte, error){hex.DecodeString, base64.StdEncoding.DecodeString} {
		if raw, err := decode(text); err == nil && (len(raw) == 32 || len(raw) == 33) {
			return []leak.Needle{{Name: name, Value: raw, Kind: leak.UnsealKey}}
		}
	}
	return []leak.Needle{{Name: name, Value: []byte(text), Kind: leak.UnsealKey}}
}
