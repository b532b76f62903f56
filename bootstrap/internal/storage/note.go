package storage

import (
	"errors"
	"io/fs"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Note is a file that relates the storage to the initialization claim. Package takeover defines the contents.
type Note string

// The notes.
const (
	Served     Note = "served"     // the deployment under whose name this data last served
	Superseded Note = "superseded" // this data has read that another Vault serves in its place
	TakeOver   Note = "take-over"  // this Vault has not recorded yet that it replaces another
)

// ReadNote returns nil if the note does not exist.
func (d *Dir) ReadNote(note Note) ([]byte, error) {
	content, err := bounded.ReadFile(d.file(string(note)), largestMarker)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// WriteNote replaces a note, or removes it if content is empty.
func (d *Dir) WriteNote(note Note, content []byte) error {
	if len(content) == 0 {
		return d.remove(string(note))
	}
	return d.write(string(note), content)
}
