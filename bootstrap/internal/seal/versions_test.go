package seal

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// versioned is a key store whose first five keys are the newest.
type versioned struct {
	keys   Keys
	unread error
	read   Keys // the copies that AllShares returned
}

func (*versioned) Share(i int) string { return strconv.Itoa(i) }

func (v *versioned) Get(_ context.Context, id string) ([]byte, error) {
	i, err := strconv.Atoi(id)
	return bytes.Clone(v.keys[i]), err
}

func (*versioned) Readable(context.Context, string) error { return nil }

func (v *versioned) AllShares(context.Context) ([][]byte, error) {
	for _, key := range v.keys {
		v.read = append(v.read, bytes.Clone(key))
	}
	return v.read, v.unread
}

func TestOpenWithOtherVersions(t *testing.T) {
	key, valid := split(5, 3)
	_, other := split(5, 3)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	challenge := &blob.Blob{Sealed: gcm.Seal(nil, nil, []byte("answer"), nil)}
	for name, c := range map[string]struct {
		versioned
		opens bool
	}{
		"a rekey that was not committed": {versioned{keys: slices.Concat(other, valid)}, true},
		"a partly stored rekey":          {versioned{keys: slices.Concat(other[:3], valid[3:], valid[:3])}, true},
		"no matching version":            {versioned{keys: other}, false},
		"unreadable versions":            {versioned{keys: other, unread: custody.ErrUnavailable}, false},
	} {
		for _, joins := range []bool{false, true} {
			store, reported := c.versioned, false
			v := &sealedVault{threshold: 3, good: map[string]bool{}, joins: joins}
			for _, share := range valid {
				v.good[string(share)] = true
			}
			o := &Opener{Vault: v, Shares: &store, N: 5, UsedOthers: func() { reported = true }}
			if joins {
				o.Challenge = func(context.Context) (*blob.Blob, error) { return challenge, nil }
			}
			_, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now())
			if (err == nil) != c.opens || c.unread != nil && !errors.Is(err, c.unread) {
				t.Errorf("%s, joining %t: error %v", name, joins, err)
			}
			if reported != c.opens {
				t.Errorf("%s, joining %t: reported the use of other keys: %t", name, joins, reported)
			}
			if joins && (v.attempt > 1 || v.attempt == 1 && !c.opens) {
				t.Errorf("%s: a joining Vault got wrong keys, on which it would hang", name)
			}
			if slices.ContainsFunc(slices.Concat(store.read...), func(b byte) bool { return b != 0 }) {
				t.Errorf("%s, joining %t: keys are still in memory", name, joins)
			}
		}
	}
}
