package snapshot

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
)

// Entry is an entry of Vault's storage, as a protobuf message. It is valid until the next one is read.
type Entry []byte

// Key returns the entry's path, which is not encrypted.
func (e Entry) Key() string { return string(blob.Field(e, 1)) }

// Value returns the entry's value, as it is stored.
func (e Entry) Value() []byte { return blob.Field(e, 2) }

// entries reads state.bin, in which each entry follows its length. An entry of more than limit bytes is empty.
func entries(state io.Reader, limit uint64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		in := bufio.NewReader(state)
		var entry bytes.Buffer
		for {
			size, err := binary.ReadUvarint(in)
			if errors.Is(err, io.EOF) {
				return
			}
			entry.Reset()
			to := io.Writer(&entry)
			if size > limit {
				to = io.Discard
			}
			if err == nil {
				_, err = io.CopyN(to, in, int64(size))
			}
			if !yield(entry.Bytes(), err) || err != nil {
				return
			}
		}
	}
}

// files calls visit for each file of an archive, from its start.
func files(archive io.ReaderAt, visit func(*tar.Header, io.Reader) error) error {
	unpacked, err := gzip.NewReader(io.NewSectionReader(archive, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	content := tar.NewReader(unpacked)
	for {
		header, err := content.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = visit(header, content)
		}
		if err != nil {
			return err
		}
	}
}

// Entries calls visit for each entry of an archive that has passed [Check], in the order of their keys.
func Entries(archive io.ReaderAt, visit func(Entry) error) error {
	return files(archive, func(header *tar.Header, content io.Reader) error {
		if header.Name != stateFile {
			return nil
		}
		for e, err := range entries(content, math.MaxUint64) {
			if err == nil {
				err = visit(e)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// AuditTables are the keys of the entries that list the audit devices.
var AuditTables = []string{barrier.AuditTablePath, barrier.LocalAuditTablePath}

// CopyWithout copies an archive that has passed [Check], except for the entries with the given keys. The copy keeps the
// original's sealed checksums, so only a forced restore accepts it.
func CopyWithout(w io.Writer, archive io.ReaderAt, keys ...string) error {
	copyState := func(to io.Writer) error {
		return Entries(archive, func(e Entry) error {
			if slices.Contains(keys, e.Key()) {
				return nil
			}
			_, err := to.Write(append(binary.AppendUvarint(nil, uint64(len(e))), e...))
			return err
		})
	}
	// The size of state.bin precedes its content.
	var size counter
	if err := copyState(&size); err != nil {
		return err
	}
	packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	out := tar.NewWriter(packed)
	var sums []byte
	err := files(archive, func(header *tar.Header, original io.Reader) error {
		sum := sha256.New()
		defer func() { sums = fmt.Appendf(sums, "%x  %s\n", sum.Sum(nil), header.Name) }()
		if header.Name == stateFile {
			header.Size = int64(size)
			return errors.Join(out.WriteHeader(header), copyState(io.MultiWriter(out, sum)))
		}
		content, err := io.ReadAll(original)
		switch {
		case err != nil:
		case header.Name == metaFile:
			content, err = withSize(content, int64(size))
		case header.Name == sumsFile:
			content = sums
		}
		if err != nil {
			return err
		}
		header.Size = int64(len(content))
		if err := out.WriteHeader(header); err != nil {
			return err
		}
		_, err = io.MultiWriter(out, sum).Write(content)
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(out.Close(), packed.Close())
}

// withSize sets the size of state.bin in meta.json, which Raft verifies.
func withSize(meta []byte, size int64) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(meta, &fields); err != nil {
		return nil, err
	}
	fields["Size"] = fmt.Append(nil, size)
	return json.Marshal(fields)
}

// counter counts the bytes that are written to it.
type counter int64

// Write implements io.Writer.
func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
