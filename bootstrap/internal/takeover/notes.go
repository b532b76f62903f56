package takeover

import (
	"encoding/json"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// pending is the content of the note storage.TakeOver.
type pending struct {
	keys.Request
	// By is the deployment in which the operator made the request. A clone of the volume must not fulfill it.
	By string `json:"by,omitempty"`
}

func readRequest(dir *storage.Dir, user keys.User) (keys.Request, bool) {
	p, found := readNote[pending](dir, storage.TakeOver)
	return p.Request, found && (p.By == "" || p.By == keys.DeploymentOf(user.Holder))
}

// withNotes returns the user with what its volume records. The claim decides without a note that is unreadable.
func withNotes(user keys.User, dir *storage.Dir) keys.User {
	if dir == nil {
		return user
	}
	served, _ := dir.ReadNote(storage.Served)
	user.Served = string(served)
	user.Noted, _ = readNote[keys.Supersession](dir, storage.Superseded)
	request, found := readRequest(dir, user)
	if found && len(request.Named) > 0 {
		user.Pending = &request
	}
	return user
}

func readNote[T any](dir *storage.Dir, note storage.Note) (value T, found bool) {
	content, err := dir.ReadNote(note)
	if err == nil {
		err = json.Unmarshal(content, &value)
	}
	return value, err == nil
}

func writeNote(dir *storage.Dir, note storage.Note, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return dir.WriteNote(note, content)
}
