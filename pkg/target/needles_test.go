package target

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/leak"
)

func TestNeedlesIncludeSharesFile(t *testing.T) {
	first, second := bytes.Repeat([]byte{1, 2, 250}, 11), bytes.Repeat([]byte{3, 251}, 16)
	given, _, err := parseUnsealKeys([]byte(base64.StdEncoding.EncodeToString(first) + "\n" + hex.EncodeToString(second)))
	if err != nil {
		t.Fatal(err)
	}
	needles, err := (&Target{given: given, CustodyReason: "there is none"}).Needles(t.Context())
	if err != nil || len(needles) != 2 {
		t.Fatalf("got %d needles (%v), want both keys", len(needles), err)
	}
	for i, want := range [][]byte{first, second} {
		if !bytes.Equal(needles[i].Value, want) || needles[i].Kind != leak.UnsealKey {
			t.Errorf("%s is not the decoded unseal key", needles[i].Name)
		}
	}
}
