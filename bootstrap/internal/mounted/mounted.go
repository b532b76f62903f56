// Package mounted keeps the last good version of each file that the kubelet mounts into the sidecar's container.
//
// A running Vault survives a bad Secret or ConfigMap, because it has the previous content in memory. The sidecar
// discards its memory each time that it re-executes, and its commands are separate processes. They all therefore read
// copies in a [Dir], and a [Keeper] replaces a copy only with a version that passes a check.
package mounted

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// Dir has the copies, each at the path of its source. It must be in memory, and last as long as the pod. If it is
// empty, there are no copies.
type Dir string

// Copy returns the path to read in place of a mounted file or directory.
func (d Dir) Copy(source string) string {
	if d == "" || source == "" {
		return source
	}
	absolute, _ := filepath.Abs(source) // fails only without a working directory
	return filepath.Join(string(d), absolute)
}

// Resolve is like Copy, but returns a file that the running sidecar does not copy, such as one that an operator passes to
// a command.
func (d Dir) Resolve(source string) string {
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	if exists(string(d)) && exists(source) && !exists(d.Copy(source)) {
		return source
	}
	return d.Copy(source)
}

// Source reverses Copy.
func (d Dir) Source(copied string) string {
	if d == "" {
		return copied
	}
	return strings.TrimPrefix(copied, filepath.Clean(string(d)))
}

// Input is a set of files that are only valid together.
type Input struct {
	// Files are the paths of the sources.
	Files []string
	// Required means that the files must exist. Other files are missing only if they have existed.
	Required bool
	// Check validates a version. It gets the content of each file, and that of each copy.
	Check func(next, last [][]byte) error
	// Amend, if set, returns the copies to keep when Check has failed.
	Amend func(next, last [][]byte) [][]byte
}

// Keeper maintains the copies.
type Keeper struct {
	Dir    Dir
	Inputs []Input

	// accepted has the last version of each input that passed its check.
	accepted map[int][][]byte
}

// Sync updates the copies, and returns an error for each input that is unusable. The first call in a pod also copies
// those inputs, because there is no better version.
func (k *Keeper) Sync() error {
	if k.accepted == nil {
		k.accepted = map[int][][]byte{}
	}
	_, err := os.Stat(string(k.Dir))
	first := errors.Is(err, fs.ErrNotExist)
	var problems []error
	for i := range k.Inputs {
		problems = append(problems, k.sync(i, first))
	}
	return errors.Join(problems...)
}

func (k *Keeper) sync(i int, first bool) error {
	in := k.Inputs[i]
	next, problem := read(in.Files, "")
	if problem == nil && slices.EqualFunc(next, k.accepted[i], bytes.Equal) {
		return nil
	}
	last, noCopy := read(in.Files, k.Dir)
	if errors.Is(problem, fs.ErrNotExist) && noCopy != nil && !in.Required {
		return nil
	}
	if problem == nil {
		problem = in.Check(next, last)
	}
	keep := last
	if problem == nil || first {
		keep = next
	} else if in.Amend != nil {
		keep = in.Amend(next, last)
	}
	problem = errors.Join(problem, k.write(in.Files, keep, last))
	if problem != nil {
		delete(k.accepted, i)
		return fmt.Errorf("%s: %w", strings.Join(in.Files, ", "), problem)
	}
	k.accepted[i] = next
	return nil
}

// read returns the content of the files' copies in dir, which is nil for one that cannot be read, and the first error.
func read(files []string, dir Dir) (contents [][]byte, failure error) {
	for _, file := range files {
		content, err := os.ReadFile(dir.Copy(file))
		if failure == nil {
			failure = err
		}
		contents = append(contents, content)
	}
	return contents, failure
}

// write replaces the copies that differ.
func (k *Keeper) write(files []string, next, last [][]byte) error {
	for i, file := range files {
		unchanged := last[i] != nil && bytes.Equal(next[i], last[i])
		if k.Dir == "" || next[i] == nil || unchanged {
			continue
		}
		path := k.Dir.Copy(file)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil {
			err = control.Replace(path, next[i])
		}
		if err != nil {
			return fmt.Errorf("saving a copy in --last-good-dir: %w", err)
		}
	}
	return nil
}
