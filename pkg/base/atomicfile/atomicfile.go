// Package atomicfile replaces files atomically. google/renameio does not support Windows, where reports and histories
// are also read and written.
package atomicfile

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Write replaces the file at path with the output of write. A reader sees either the old or the new content, even
// after a crash or power loss. Only its owner can read the file, because a run's logs may contain secrets.
func Write(path string, write func(io.Writer) error) error { return replace(path, 0o600, write) }

// Publish is [Write] for a file that is meant for other users, such as metrics for an exporter.
func Publish(path string, write func(io.Writer) error) error { return replace(path, 0o644, write) }

func replace(path string, mode os.FileMode, write func(io.Writer) error) (err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	if err := errors.Join(fill(f, mode, write), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

func fill(f *os.File, mode os.FileMode, write func(io.Writer) error) error {
	out := bufio.NewWriterSize(f, 1<<16)
	if err := write(out); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	if err := f.Chmod(mode); err != nil {
		return err
	}
	return f.Sync()
}
