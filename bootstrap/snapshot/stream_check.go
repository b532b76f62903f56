package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// tap verifies a snapshot while streaming it. It returns io.EOF only for a valid snapshot and the verification error
// otherwise, so that a corrupt snapshot is never stored.
type tap struct {
	source  io.Reader
	pipe    *io.PipeWriter
	meta    chan Meta     // receives the metadata
	verdict chan error    // receives the verification result
	head    *bytes.Buffer // read ahead to learn the meta data
	ended   error
}

// newTap calls accept for a complete snapshot, whose error also fails the stream.
func newTap(source io.Reader, accept func(Info) error) *tap {
	out, in := io.Pipe()
	t := &tap{source: source, pipe: in, meta: make(chan Meta, 1), verdict: make(chan error, 1), head: &bytes.Buffer{}}
	go func() {
		info, err := check(out, func(m Meta) {
			select {
			case t.meta <- m:
			default: // a second file of that name does not matter
			}
		})
		out.CloseWithError(errStopped)
		if err == nil {
			err = accept(info)
		}
		t.verdict <- err
	}()
	return t
}

// errStopped means that the verifier already has its result.
var errStopped = errors.New("snapshot verification has stopped")

// begin reads ahead until the metadata is known.
func (t *tap) begin() (Meta, error) {
	piece := make([]byte, 4096)
	for {
		select {
		case m := <-t.meta:
			return m, nil
		default:
		}
		n, err := t.next(piece)
		t.head.Write(piece[:n])
		if err == nil && t.head.Len() > 2*small {
			_ = t.end(ErrBad)
			return Meta{}, fmt.Errorf("%w: the archive does not start with %s", ErrBad, metaFile)
		}
		if err != nil {
			// All was read, so if there is meta data it is known.
			select {
			case m := <-t.meta:
				return m, nil
			default:
				return Meta{}, err
			}
		}
	}
}

// Read implements io.Reader.
func (t *tap) Read(p []byte) (int, error) {
	if t.head.Len() > 0 {
		return t.head.Read(p)
	}
	if t.ended != nil {
		return 0, t.ended
	}
	return t.next(p)
}

func (t *tap) next(p []byte) (int, error) {
	n, err := t.source.Read(p)
	if n > 0 {
		if _, writeErr := t.pipe.Write(p[:n]); writeErr != nil {
			return n, t.end(nil)
		}
	}
	if errors.Is(err, io.EOF) {
		return n, t.end(nil)
	} else if err != nil {
		return n, t.end(err)
	}
	return n, nil
}

// end stops the verification and returns cause if it is set, or else the result.
func (t *tap) end(cause error) error {
	t.pipe.CloseWithError(cause) // nil is an end of file
	t.ended = <-t.verdict
	if cause != nil {
		t.ended = cause
	} else if t.ended == nil {
		t.ended = io.EOF
	}
	return t.ended
}

// close stops the verification of an abandoned tap.
func (t *tap) close() {
	if t.ended == nil {
		_ = t.end(io.ErrClosedPipe)
	}
}
