package control

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// ReadKeyEntries returns the encrypted keys in this pod's copy of Vault's storage, which the sidecar does not mount.
const ReadKeyEntries Action = "read-key-entries"

// keyEntriesTimeout allows for a container that has little CPU time.
const keyEntriesTimeout = 5 * time.Second

// KeyEntries requests the action [ReadKeyEntries].
func (d Dir) KeyEntries(ctx context.Context) (barrier.Entries, error) {
	r, err := d.call(ctx, Request{Action: ReadKeyEntries, Deadline: time.Now().Add(keyEntriesTimeout)})
	if err != nil {
		return nil, fmt.Errorf("reading the encrypted keys in Vault's storage: %w", err)
	}
	return r.KeyEntries, nil
}

// KeyState is the sidecar's record of the keys of Vault's current process. The supervisor resets it before Vault
// starts, and only the sidecar writes it after that.
type KeyState struct {
	// Term is the newest encryption key that the process is known to have, or 0 if it started without data.
	Term uint32
	Examination
}

// Examination is the result of the last search for a torn rekey.
type Examination struct {
	Rekey string // identifies the rekey
	At    time.Time
	// Repair is for the supervisor to carry out before Vault starts again.
	Repair *barrier.Repair
	// Problem describes a torn rekey, with or without a repair. Failed means that the search must be repeated.
	Problem string
	Failed  bool
}

func (d Dir) keyStateFile() string { return filepath.Join(string(d), "keys.json") }

// KeyState returns the zero value if the file cannot be read.
func (d Dir) KeyState() KeyState {
	var state KeyState
	content, _ := os.ReadFile(d.keyStateFile())
	_ = json.Unmarshal(content, &state)
	return state
}

// SetKeyState replaces the state.
func (d Dir) SetKeyState(state KeyState) error {
	content, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return Replace(d.keyStateFile(), content)
}
