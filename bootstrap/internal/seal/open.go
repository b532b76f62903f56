package seal

import (
	"math/big"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// Open is [barrier.Entries.Open] with the set of keys that decrypts the root key. It also returns that set, which
// shares its memory with k.
func (k Keys) Open(entries barrier.Entries) (Keys, barrier.Keyring, error) {
	err := entries.CheckFormat()
	if err != nil {
		return nil, barrier.Keyring{}, err
	}
	set := k.Find(entries.Config().Threshold, entries.RootKey().Fits)
	if set == nil {
		return nil, barrier.Keyring{}, barrier.ErrWrongKey
	}
	sealKey := set.at(0)
	defer clear(sealKey)
	keyring, err := entries.Open(sealKey)
	return set, keyring, err
}

// Select is [Keys.Find] for the keys in a user's file, and takes a fraction of a second for any number of them. It tries
// adjacent keys, and then other combinations up to a limit. complete is false if it has left some untried.
func (k Keys) Select(threshold int, fits func(key []byte) bool) (set Keys, complete bool) {
	for start := range len(k) - threshold + 1 {
		set = k[start : start+threshold]
		if set.combineTo(fits) {
			return set, true
		}
	}
	set = first(k.combinations(threshold), func(set Keys) bool { return set.combineTo(fits) })
	return set, new(big.Int).Binomial(int64(len(k)), int64(threshold)).Cmp(big.NewInt(maxCombinations)) <= 0
}

// SameRekey reports whether key was issued together with the set k.
func (k Keys) SameRekey(key []byte) bool { return k.contains(key) || k.confirmedBy(key) }
