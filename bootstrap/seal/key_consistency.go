package seal

import (
	"encoding/base64"
	"encoding/hex"
	"slices"

	"github.com/vaultproof/vaultproof/bootstrap/internal/gf256"
	"github.com/vaultproof/vaultproof/pkg/ceremony"
)

// maxSets bounds the search for consistent keys. It covers all sets of six out of twelve, and takes less than a second
// for the largest seals. Three out of five makes ten sets.
const maxSets = 1000

// point is a decoded Shamir share.
type point struct {
	x byte
	y []byte
}

// parse reads a share in the encodings that sys/unseal takes. The caller clears y.
func parse(share []byte) (p point, ok bool) {
	raw := make([]byte, hex.DecodedLen(len(share)))
	n, err := hex.Decode(raw, share)
	if err != nil {
		clear(raw)
		raw = make([]byte, base64.StdEncoding.DecodedLen(len(share)))
		n, err = base64.StdEncoding.Decode(raw, share)
	}
	if err != nil || n < 2 {
		clear(raw)
		return point{}, false
	}
	return point{x: raw[n-1], y: raw[:n-1]}, true
}

// agreeing returns the sorted indexes of the shares that belong to one key: t shares and at least one more that
// confirms them. It does not need Vault. It returns nil if no shares agree within maxSets attempts.
func agreeing(shares map[int][]byte, t int) []int {
	var numbers []int
	points := map[int]point{}
	for i, share := range shares {
		if p, ok := parse(share); ok {
			defer clear(p.y)
			points[i] = p
			numbers = append(numbers, i)
		}
	}
	slices.Sort(numbers)
	if t < 1 || len(numbers) <= t {
		return nil
	}
	tried := 0
	for set := range ceremony.Sets(len(numbers), t) {
		var chosen []point
		for _, at := range set {
			chosen = append(chosen, points[numbers[at]])
		}
		var group []int
		for at, i := range numbers {
			if slices.Contains(set, at) || confirms(points[i], chosen) {
				group = append(group, i)
			}
		}
		if len(group) > t {
			return group
		}
		tried++
		if tried == maxSets {
			return nil
		}
	}
	return nil
}

// confirms reports whether a point lies on the polynomials through the others.
func confirms(p point, on []point) bool {
	at := make([]byte, len(on))
	for i, a := range on {
		if a.x == p.x || len(a.y) != len(p.y) {
			return false
		}
		at[i] = a.x
	}
	weights, distinct := gf256.Weights(p.x, at)
	if !distinct {
		return false
	}
	var differs byte
	for k := range p.y {
		sum := p.y[k]
		for i, a := range on {
			sum ^= gf256.Multiply(weights[i], a.y[k])
		}
		differs |= sum
	}
	return differs == 0
}
