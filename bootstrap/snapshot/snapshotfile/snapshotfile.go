// Package snapshotfile reads the Raft snapshot that a user passes to a command, from a file or a stream.
// Not intended for use outside vaultproof.
//
// An error that is [snapshot.ErrBad] proves that the backup is unusable. Any other error proves nothing about it.
package snapshotfile

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

// File is a snapshot whose checksums were verified. Only small parts of it are ever in memory.
type File struct {
	*Spool
	Info  snapshot.Info
	Taken time.Time
}

// Name describes a path in a message.
func Name(path string) string {
	if path == Stdin {
		return "standard input"
	}
	return path
}

// CheckPath returns an error if [Open] cannot read a path. It does not consume a pipe.
func CheckPath(path string) error {
	if path == Stdin && term.IsTerminal(int(os.Stdin.Fd())) {
		return errors.New("standard input is a terminal: pipe the snapshot into the command, or pass its file")
	}
	if path == Stdin {
		return nil
	}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: pass one snapshot in it. If it is a copy of Vault's volume, %s", path, saveSnapshot)
	}
	return err
}

// Open verifies the snapshot in a file, a pipe or [Stdin].
func Open(ctx context.Context, path string) (*File, error) {
	if err := CheckPath(path); err != nil {
		return nil, err
	}
	if path == Stdin {
		return Stream(ctx, func() (io.ReadCloser, error) { return io.NopCloser(os.Stdin), nil })
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return Stream(ctx, func() (io.ReadCloser, error) { return os.Open(path) })
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return verify(ctx, &Spool{file: file, size: info.Size()})
}

// Stream is [Receive] for a reader. It returns when ctx ends, even if opening or reading blocks.
func Stream(ctx context.Context, open func() (io.ReadCloser, error)) (*File, error) {
	out, in := io.Pipe()
	defer out.Close()
	defer context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })()
	go func() {
		source, err := open()
		if err == nil {
			_, err = io.Copy(in, source)
			_ = source.Close()
		}
		in.CloseWithError(err)
	}()
	return Receive(ctx, func(w io.Writer) error {
		_, err := io.Copy(w, out)
		return err
	})
}

// Receive verifies the snapshot that write streams, and keeps it in a [Spool].
func Receive(ctx context.Context, write func(io.Writer) error) (*File, error) {
	data, err := NewSpool()
	if err != nil {
		return nil, err
	}
	err = write(data)
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	return verify(ctx, data)
}

// verify closes data if it returns an error.
func verify(ctx context.Context, data *Spool) (_ *File, err error) {
	f := &File{Spool: data}
	f.Info, err = snapshot.Check(data.Reader(ctx))
	if errors.Is(err, snapshot.ErrBad) {
		err = diagnose(data.Reader(ctx), err)
	}
	if err == nil {
		f.Taken, err = TakenAt(data.Reader(ctx))
	}
	if ctx.Err() != nil { // a diagnosis of a part of the file would be wrong
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	return f, nil
}

// TakenAt reads the time from the start of a snapshot, because a download resets the file's own. It returns an error
// for a file that does not start like a snapshot.
func TakenAt(r io.Reader) (time.Time, error) {
	unpacked, err := gzip.NewReader(r)
	if err != nil {
		return time.Time{}, err
	}
	first, err := tar.NewReader(unpacked).Next()
	if err != nil {
		return time.Time{}, err
	}
	if !snapshot.IsPart(first.Name) {
		return time.Time{}, errOther
	}
	return first.ModTime, nil
}
