package seal

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/gf256"
)

// split makes a new key and its n shares as Vault does, of which t are needed.
func split(n, t int) (key []byte, shares Keys) {
	key = make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	if t == 1 {
		return key, Keys{[]byte(base64.StdEncoding.EncodeToString(key))}
	}
	raw := make([][]byte, n)
	for _, b := range key {
		polynomial := make([]byte, t)
		_, _ = rand.Read(polynomial)
		polynomial[0] = b
		for i := range raw {
			var y byte
			for _, c := range slices.Backward(polynomial) {
				y = gf256.Multiply(y, byte(i+1)) ^ c
			}
			raw[i] = append(raw[i], y)
		}
	}
	for i := range raw {
		shares = append(shares, []byte(base64.StdEncoding.EncodeToString(append(raw[i], byte(i+1)))))
	}
	return key, shares
}

func is(want []byte) func([]byte) bool {
	return func(key []byte) bool { return bytes.Equal(key, want) }
}

func TestFind(t *testing.T) {
	key, s := split(5, 3)
	_, other := split(5, 3)
	inHex := []byte(hex.EncodeToString(decode(s[2])))
	for name, c := range map[string]struct {
		keys  Keys
		found bool
	}{
		"all":                    {s, true},
		"only the threshold":     {s[2:], true},
		"too few":                {s[:2], false},
		"none":                   {nil, false},
		"another Vault's":        {other, false},
		"two of another Vault":   {Keys{other[0], s[1], other[2], s[3], s[4]}, true},
		"three of another Vault": {Keys{other[0], s[1], other[2], other[3], s[4]}, false},
		"one twice":              {Keys{s[0], s[0], s[1]}, false},
		"one in hex":             {Keys{s[0], s[1], inHex}, true},
		"one with a line break":  {Keys{s[0], s[1], append(bytes.Clone(s[2]), "\r\n"...)}, true},
		"malformed ones":         {Keys{nil, []byte("hvs.root"), s[0][:20], s[1], []byte("*"), s[2], s[3]}, true},
	} {
		if got := c.keys.Find(3, is(key)) != nil; got != c.found {
			t.Errorf("%s: found %t, want %t", name, got, c.found)
		}
	}
}

func TestSelect(t *testing.T) {
	key, s := split(5, 3)
	_, other := split(100, 3)
	for name, c := range map[string]struct {
		keys            Keys
		found, complete bool
	}{
		"adjacent among many":  {slices.Concat(other, s[:3]), true, true},
		"scattered among 40":   {slices.Concat(s[:1], other[:20], s[1:2], other[20:37], s[2:3]), true, true},
		"scattered among many": {slices.Concat(s[:1], other, s[1:3]), false, false},
		"40 wrong ones":        {other[:40], false, true},
		"41 wrong ones":        {other[:41], false, false},
		"too few":              {s[:2], false, true},
	} {
		if set, complete := c.keys.Select(3, is(key)); (set != nil) != c.found || complete != c.complete {
			t.Errorf("%s: got %d keys, complete %t", name, len(set), complete)
		}
	}
}

// Each completed rekey is found, although interrupted ones have shifted the versions of some secrets.
func TestFindAmongPartlyStoredRekeys(t *testing.T) {
	for _, c := range []struct{ shares, threshold, rekeys int }{{5, 3, 24}, {1, 1, 24}, {3, 2, 12}, {3, 3, 6}, {7, 4, 8}} {
		secrets := make([]Keys, c.shares)
		var completed [][]byte
		add := func(shares Keys) {
			for i, share := range shares {
				secrets[i] = slices.Insert(secrets[i], 0, share)
			}
		}
		for i := range c.rekeys {
			key, shares := split(c.shares, c.threshold)
			add(shares)
			completed = append(completed, key)
			_, shares = split(c.shares, c.threshold)
			if i%2 == 1 {
				add(shares[:i/2%c.shares])
			}
		}
		var all Keys
		for age := range secrets[0] {
			for _, versions := range secrets {
				if age < len(versions) {
					all = append(all, versions[age])
				}
			}
		}
		for i, key := range completed {
			if all.Find(c.threshold, is(key)) == nil {
				t.Errorf("%+v: rekey %d was not found", c, i)
			}
		}
	}
}

func TestFindWhenAllKeysAreRequired(t *testing.T) {
	var all Keys
	var oldest []byte
	for range 6 {
		var shares Keys
		oldest, shares = split(5, 5)
		all = append(all, shares...)
	}
	if all.Find(5, is(oldest)) == nil {
		t.Error("the oldest rekey was not found")
	}
}

// Vault gets each set, so there must be few.
func TestSetsYieldsEachRekeyOnce(t *testing.T) {
	newest, first := split(5, 3)
	_, second := split(5, 3)
	_, partial := split(5, 3)
	sets := slices.Collect(slices.Concat(partial[:2], first, second).Sets(3))
	if len(sets) != 2 {
		t.Fatalf("%d sets, want 2", len(sets))
	}
	if !bytes.Equal(sets[0].at(0), newest) {
		t.Error("the newest rekey is not the first")
	}
}
