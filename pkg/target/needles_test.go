package target

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// keysDenied is a key store whose unseal keys are not readable.
type keysDenied struct{ custody.Store }

func (keysDenied) List(context.Context) ([]string, error) {
	return []string{"vault-" + ShareSecret + "0", "vault-" + RootTokenSecret}, nil
}

func (keysDenied) Read(_ context.Context, name string) (custody.Secret, error) {
	if name != "vault-"+RootTokenSecret {
		return custody.Secret{}, custody.ErrDenied
	}
	return custody.Secret{Payload: []byte("root")}, nil
}

func TestADeniedSecretKeepsTheOtherNeedles(t *testing.T) {
	needles, err := (&Target{admin: []byte("admin"), Custody: keysDenied{}, CustodyPrefix: "vault"}).Needles(t.Context())
	if !errors.Is(err, custody.ErrDenied) {
		t.Errorf("got %v, want the denial", err)
	}
	if len(needles) != 2 {
		t.Errorf("got %d needles, want both tokens", len(needles))
	}
}

func TestNeedlesIncludeSharesFile(t *testing.T) {
	first, second := bytes.Repeat([]byte{1, 2, 250}, 11), bytes.Repeat([]byte{3, 251, 4}, 11)
	given, _, err := secretfile.ParseKeys([]byte(base64.StdEncoding.EncodeToString(first) + "\n" + hex.EncodeToString(second)))
	if err != nil {
		t.Fatal(err)
	}
	needles, err := (&Target{fileKeys: given, CustodyReason: "there is none"}).Needles(t.Context())
	if err != nil || len(needles) != 2 {
		t.Fatalf("got %d needles (%v), want both keys", len(needles), err)
	}
	for i, want := range [][]byte{first, second} {
		if !bytes.Equal(needles[i].Value, want) || needles[i].Kind != leak.UnsealKey {
			t.Errorf("%s is not the decoded unseal key", needles[i].Name)
		}
	}
}
