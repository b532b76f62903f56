package target

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestUnsealKeysFromSharesFile(t *testing.T) {
	vault := &Target{fileKeys: [][]byte{[]byte("one"), []byte("two"), []byte("three")}}
	for range 2 { // the caller overwrites the result
		shares, err := vault.SealShares(t.Context(), 2)
		testutil.Must(t, err)
		if len(shares) != 2 || string(shares[0]) != "one" || string(shares[1]) != "two" {
			t.Fatalf("got %q, want the first two", shares)
		}
		for _, share := range shares {
			clear(share)
		}
	}
	if _, err := vault.SealShares(t.Context(), 4); err == nil || !strings.Contains(err.Error(), "has 3 unseal keys, and Vault requires 4") {
		t.Errorf("error %v, want the number of keys", err)
	}
	if _, err := (&Target{CustodyReason: "there is none"}).SealShares(t.Context(), 1); !errors.Is(err, ErrNoPrivilege) || !errors.Is(err, ErrNoCustody) {
		t.Errorf("error %v, want ErrNoPrivilege and ErrNoCustody", err)
	}
}
