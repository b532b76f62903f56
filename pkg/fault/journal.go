package fault

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// JournalFile is the name of the journal in a run's directory.
const JournalFile = "journal.ndjson"

// Ref identifies something to undo: an object to delete or to restore. Kind determines how; each kind is
// defined next to its fault.
type Ref struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Detail holds additional input for the undo of some kinds. It never contains a secret.
	Detail string `json:"detail,omitempty"`
}

// detailOf encodes the detail of an entry.
func detailOf[T nodeChange | unsealDetail](detail T) string {
	encoded, _ := json.Marshal(detail) // these types have only strings and times
	return string(encoded)
}

// String returns the kind followed by namespace/name.
func (r Ref) String() string {
	if r.Namespace == "" {
		return r.Kind + " " + r.Name
	}
	return r.Kind + " " + r.Namespace + "/" + r.Name
}

// Entry is one line of the journal. It records something that must be undone or, if Done is set, that it
// was undone.
type Entry struct {
	At  time.Time `json:"at"`
	Run string    `json:"run"`
	// Cluster is the ClusterID of the cluster that contains Ref.
	Cluster string `json:"cluster,omitempty"`
	Ref     Ref    `json:"ref"`
	Done    bool   `json:"done,omitempty"`
	// Workload is the Vault that the run tested. Earlier releases did not record it.
	Workload Workload `json:"workload,omitzero"`
}

// Journal records what must be undone, as one JSON object per line. Each line is synced to disk before
// Begin returns. A Journal is safe for concurrent use. On a nil Journal, Begin and Done do nothing.
type Journal struct {
	run string

	mu          sync.Mutex
	file        *os.File
	cluster     string
	workload    Workload
	partialLine bool // the file may end in the middle of a line
}

// OpenJournal opens the journal at path for appending, and creates it if necessary.
func OpenJournal(path, run string) (*Journal, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the fault journal: %w", err)
	}
	partialLine, err := endsMidLine(file)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the end of the fault journal: %w", err), file.Close())
	}
	return &Journal{file: file, run: run, partialLine: partialLine}, nil
}

// endsMidLine reports whether a file's last line lacks a newline.
func endsMidLine(file *os.File) (bool, error) {
	info, err := file.Stat()
	if err != nil || info.Size() == 0 {
		return false, err
	}
	last := make([]byte, 1)
	_, err = file.ReadAt(last, info.Size()-1)
	return last[0] != '\n', err
}

// SetCluster sets the ClusterID for subsequent entries. A run opens its journal before it knows the
// cluster.
func (j *Journal) SetCluster(id string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.cluster = id
}

// location returns the journal's path and cluster ID.
func (j *Journal) location() (path, cluster string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.file.Name(), j.cluster
}

// Begin records a change that is about to be made. If Begin fails, the caller must not make the change,
// because it could not be undone after a crash. [Recover] undoes only the kinds of this package, and reports any other.
func (j *Journal) Begin(ref Ref) error { return j.write(Entry{At: time.Now(), Ref: ref}) }

// Done records that ref was undone.
func (j *Journal) Done(ref Ref) error { return j.write(Entry{At: time.Now(), Ref: ref, Done: true}) }

// finish records that ref needs no further undo, unless its undo failed with err, and returns err. An object that was
// kept is never undone later.
func (j *Journal) finish(ref Ref, err error) error {
	_, failed := owned.Split(err)
	if failed != nil {
		return err
	}
	return errors.Join(err, j.Done(ref))
}

// amend replaces the Detail of an open entry, to add proof that exists only after the change.
func (j *Journal) amend(ref *Ref, detail string) error {
	old, amended := *ref, *ref
	amended.Detail = detail
	if amended == old {
		return nil
	}
	if err := j.Begin(amended); err != nil {
		return err
	}
	*ref = amended
	return j.Done(old)
}

// Close closes the file.
func (j *Journal) Close() error { return j.file.Close() }

func (j *Journal) write(e Entry) error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	e.Run, e.Cluster, e.Workload = j.run, j.cluster, j.workload
	line, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encoding a journal entry: %w", err)
	}
	line = append(line, '\n')
	if j.partialLine { // an entry appended to a partial line would be unreadable
		line = append([]byte{'\n'}, line...)
	}
	if _, err := j.file.Write(line); err != nil {
		j.partialLine = true
		return fmt.Errorf("writing the fault journal: %w", err)
	}
	j.partialLine = false
	if err := j.file.Sync(); err != nil {
		return fmt.Errorf("syncing the fault journal to disk: %w", err)
	}
	return nil
}

// Open reads a journal and returns the entries that were begun but not done, oldest first. Lines that
// cannot be parsed are skipped and described in broken, for a warning. Skipping is safe: if a crash or a
// full disk truncated a line, Begin had not returned and the change was never made.
func Open(r io.Reader) (open []Entry, broken []string, err error) {
	begun := map[Ref][]int{} // indexes into open; done entries are zeroed and removed at the end
	for line, readErr := range bounded.Lines(r, bounded.LongestLine) {
		if readErr != nil {
			err = fmt.Errorf("reading the journal: %w", readErr) // the entries read so far are still returned
			break
		}
		if len(bytes.TrimSpace(line.Text)) == 0 {
			continue
		}
		var e Entry
		if err := json.Unmarshal(line.Text, &e); err != nil {
			broken = append(broken, fmt.Sprintf("line %d: %v", line.Number, err))
			continue
		}
		if e.Ref.Name == "" {
			broken = append(broken, fmt.Sprintf("line %d has no object name", line.Number))
			continue
		}
		if e.Done {
			for _, i := range begun[e.Ref] {
				open[i] = Entry{}
			}
			delete(begun, e.Ref)
			continue
		}
		begun[e.Ref] = append(begun[e.Ref], len(open))
		open = append(open, e)
	}
	return slices.DeleteFunc(open, func(e Entry) bool { return e.Ref.Name == "" }), broken, err
}
