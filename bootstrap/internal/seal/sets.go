package seal

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"iter"
	"slices"

	"github.com/vaultproof/vaultproof/bootstrap/internal/gf256"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
)

// maxCombinations bounds each search. It covers all sets of six out of twelve keys, and of three out of forty.
const maxCombinations = 10_000

// Keys are unseal keys or recovery keys in base64 or hex, newest first. They can be from several rekeys, including
// partly stored ones, and some can be malformed.
type Keys [][]byte

// Wipe overwrites the keys.
func (k Keys) Wipe() {
	for _, key := range k {
		clear(key)
	}
}

// Sets yields the sets of threshold keys that might belong together. They share their memory with k.
//
// Keys of one rekey lie on one polynomial, so an additional key confirms a set without Vault, wherever it is stored.
// Sets yields one set of each such rekey, newest first, and then the combinations of the remaining keys.
func (k Keys) Sets(threshold int) iter.Seq[Keys] {
	return func(yield func(Keys) bool) {
		var confirmed []Keys
		var remaining Keys // oldest first, because the keys of a rekey are close together
		for i, key := range k {
			confirms := func(set Keys) bool { return set.confirmedBy(key) }
			if k[:i].contains(key) || slices.ContainsFunc(confirmed, confirms) {
				continue
			}
			set := first(remaining.combinations(threshold), confirms)
			if set == nil {
				remaining = slices.Insert(remaining, 0, key)
				continue
			}
			if !yield(set) {
				return
			}
			confirmed = append(confirmed, set)
			remaining = slices.DeleteFunc(remaining, set.contains)
		}
		slices.Reverse(remaining)
		// If all keys are required, none confirms a set. Keys of equal age are then the best guess.
		for set := range slices.Chunk(remaining, max(threshold, 1)) {
			if len(set) == threshold && len(remaining) > threshold && !yield(set) {
				return
			}
		}
		remaining.combinations(threshold)(yield)
	}
}

// Find returns the first set whose combined key fits, or nil.
func (k Keys) Find(threshold int, fits func(key []byte) bool) Keys {
	return first(k.Sets(threshold), func(set Keys) bool { return set.combineTo(fits) })
}

// combineTo reports whether the combined key of a set fits.
func (k Keys) combineTo(fits func(key []byte) bool) bool {
	key := k.at(0)
	defer clear(key)
	return key != nil && fits(key)
}

func first(sets iter.Seq[Keys], matches func(Keys) bool) Keys {
	for set := range sets {
		if matches(set) {
			return set
		}
	}
	return nil
}

func (k Keys) contains(key []byte) bool {
	return slices.ContainsFunc(k, func(other []byte) bool { return bytes.Equal(key, other) })
}

func (k Keys) combinations(size int) iter.Seq[Keys] {
	return func(yield func(Keys) bool) {
		if size < 1 || size > len(k) {
			return
		}
		count := 0
		for indexes := range ceremony.Sets(len(k), size) {
			var set Keys
			for _, i := range indexes {
				set = append(set, k[i])
			}
			count++
			if !yield(set) || count == maxCombinations {
				return
			}
		}
	}
}

// confirmedBy reports whether key lies on the polynomials through the set.
func (k Keys) confirmedBy(key []byte) bool {
	share := decode(key)
	defer clear(share)
	if share == nil {
		return false
	}
	last := len(share) - 1
	values := k.at(share[last])
	defer clear(values)
	return bytes.Equal(values, share[:last])
}

// at evaluates the polynomials through the set, or returns nil if there are none. A share has the value of one
// polynomial for each byte of the key, followed by its point, and the key is at 0. A single share is the key itself.
func (k Keys) at(x byte) []byte {
	if len(k) == 1 {
		return decode(k[0])
	}
	var shares Keys
	defer func() { shares.Wipe() }()
	var points []byte
	for _, key := range k {
		share := decode(key)
		shares = append(shares, share)
		if share == nil || len(share) != len(shares[0]) {
			return nil
		}
		points = append(points, share[len(share)-1])
	}
	weights, distinct := gf256.Weights(x, points)
	if !distinct {
		return nil
	}
	values := make([]byte, len(shares[0])-1)
	for i, share := range shares {
		for j := range values {
			values[j] ^= gf256.Multiply(share[j], weights[i])
		}
	}
	return values
}

// decode accepts the encodings of sys/unseal, and returns nil for a malformed key. The caller overwrites the result.
func decode(key []byte) []byte {
	raw := make([]byte, len(key))
	n, err := hex.Decode(raw, key)
	if err != nil {
		clear(raw)
		n, err = base64.StdEncoding.Decode(raw, key)
	}
	if err != nil || n < 2 {
		clear(raw)
		return nil
	}
	return raw[:n]
}
