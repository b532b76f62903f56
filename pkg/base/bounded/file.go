// Package bounded reads files and streams that vaultproof does not control. Oversized input is rejected or truncated
// before it fills the memory, and [Format] is the one reader for the YAML files that users write.
// Not intended for use outside vaultproof.
package bounded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
)

// ErrTooLarge means that a file is larger than its limit.
var ErrTooLarge = errors.New("too large")

// interrupt is the context of [InterruptReads], or nil.
var interrupt atomic.Pointer[context.Context]

// InterruptReads makes [ReadFile] stop waiting for a pipe or a terminal once ctx ends, until reset is called. A program
// that catches signals needs it, because no signal ends that wait. It applies to the process, as signals do.
func InterruptReads(ctx context.Context) (reset func()) {
	interrupt.Store(&ctx)
	return func() { interrupt.Store(nil) }
}

// ReadFile reads a file of at most limit bytes. It rejects a larger regular file without reading it, and a stream such
// as a pipe as soon as it exceeds the limit.
func ReadFile(path string, limit int64) ([]byte, error) {
	ctx := interrupt.Load()
	about, err := os.Stat(path)
	if ctx == nil || err != nil || about.Mode().IsRegular() {
		return readFile(path, limit)
	}
	type result struct {
		content []byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		content, err := readFile(path, limit)
		done <- result{content, err}
	}()
	select {
	case r := <-done:
		return r.content, r.err
	case <-(*ctx).Done():
		return nil, context.Cause(*ctx)
	}
}

func readFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var text bytes.Buffer
	if about, err := f.Stat(); err == nil && about.Mode().IsRegular() {
		if about.Size() > limit {
			return nil, tooLarge(path, limit)
		}
		text.Grow(int(about.Size()) + bytes.MinRead) // avoids reallocation
	}
	if _, err := text.ReadFrom(io.LimitReader(f, limit+1)); err != nil {
		return nil, err
	}
	if int64(text.Len()) > limit {
		return nil, tooLarge(path, limit)
	}
	return text.Bytes(), nil
}

func tooLarge(path string, limit int64) error {
	return fmt.Errorf("%s is %w: it exceeds the limit of %s; check that it is the right file", path, ErrTooLarge, Size(limit))
}

// Size formats a number of bytes in the largest unit that divides it evenly.
func Size(bytes int64) string {
	units := []string{"bytes", "KiB", "MiB", "GiB"}
	for len(units) > 1 && bytes >= 1<<10 && bytes%(1<<10) == 0 {
		bytes, units = bytes>>10, units[1:]
	}
	return fmt.Sprintf("%d %s", bytes, units[0])
}
