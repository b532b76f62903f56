package status

import "time"

// KeysResult is whether the key store has Vault's current unseal keys or recovery keys.
type KeysResult string

// The results.
const (
	KeysVerified    KeysResult = "verified"
	KeysInvalid     KeysResult = "invalid"
	KeysNotVerified KeysResult = "not verified"
)

// Keys is the last check of the stored keys.
type Keys struct {
	Result KeysResult `json:"result"`
	Why    string     `json:"why,omitempty"` // unless they are verified
	At     time.Time  `json:"at"`
	Next   time.Time  `json:"next"`
}

// Keys returns the zero value before the first check.
func (b *Board) Keys() Keys {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.keys
}

// SetKeys publishes a check.
func (b *Board) SetKeys(k Keys) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keys = k
}
