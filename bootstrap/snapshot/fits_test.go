package snapshot

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func TestFits(t *testing.T) {
	key := bytes.Repeat([]byte("k"), 32)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	sums := []byte("1  state.bin\n2  meta.json\n")
	sealed := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), gcm.Seal(nil, nil, sums, nil))
	for name, c := range map[string]struct {
		sums, sealed, key []byte
		want              bool
	}{
		"sums in another order": {[]byte("2  meta.json\n1  state.bin\n"), sealed, key, true},
		"other sums":            {[]byte("3  state.bin\n2  meta.json\n"), sealed, key, false},
		"another key":           {sums, sealed, bytes.Repeat([]byte("o"), 32), false},
		"a short key":           {sums, sealed, key[:5], false},
		"a torn message":        {sums, sealed[:9], key, false},
		"a short ciphertext":    {sums, []byte{0x0a, 1, 1}, key, false},
		"nothing":               {nil, nil, key, false},
	} {
		info := Info{Sums: c.sums, Sealed: c.sealed}
		if got := info.Fits(c.key); got != c.want {
			t.Errorf("%s: fits is %t, want %t", name, got, c.want)
		}
	}
}
