package barrier

import (
	"bytes"
	"maps"
)

// Repair makes storage consistent after a rekey that Vault wrote only in part. It changes no client's data.
//
// If the rekey ended after its first write, the keyring needs the previous root key. If it ended later, one or both of
// the copies are outdated. Vault works without them, and the next rekey writes them again.
type Repair struct {
	// Before holds the entries for which the repair was made.
	Before Entries
	// RootKey is the value for RootKeyPath that opens the keyring.
	RootKey []byte
}

// After returns the repaired entries. A nil value deletes an entry.
func (r Repair) After() Entries {
	after := maps.Clone(r.Before)
	after[RootKeyPath], after[RootKeyCopyPath], after[SealKeyCopyPath] = r.RootKey, nil, nil
	return after
}

// AppliesTo reports false if Vault has written its keys since the repair was made.
func (r Repair) AppliesTo(e Entries) bool {
	return bytes.Equal(e[RootKeyPath], r.Before[RootKeyPath]) && bytes.Equal(e[KeyringPath], r.Before[KeyringPath])
}
