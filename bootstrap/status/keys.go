package status

import "time"

// KeysResult is whether the stored keys would unseal a restarted pod, and whether the recovery keys match.
type KeysResult string

// The results.
const (
	KeysVerified    KeysResult = "verified"
	KeysInvalid     KeysResult = "invalid"
	KeysNotVerified KeysResult = "not verified"
)

// RestartNeeded means that this pod's Vault must restart, because it has a torn rekey or lacks an encryption key. The
// sidecar does that when the other pods can serve without it.
const RestartNeeded WarningKind = "restart-needed"

// Keys is the last check of the stored keys.
type Keys struct {
	Result KeysResult `json:"result"`
	Why    string     `json:"why,omitempty"` // unless they are verified
	At     time.Time  `json:"at"`
	Next   time.Time  `json:"next"`
	// Versions has the version of each secret that Vault needs, if the keys are verified.
	Versions map[string]int `json:"versions,omitempty"`
	// Outdated is the text of the warning OutdatedKeys.
	Outdated string `json:"outdated,omitempty"`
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
