package seal

import (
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

// SameRekey reports whether key was issued together with the set k.
func (k Keys) SameRekey(key []byte) bool { return k.contains(key) || k.confirmedBy(key) }
