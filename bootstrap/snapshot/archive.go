package snapshot

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// ErrBad means that a file is not a complete Vault snapshot.
var ErrBad = errors.New("not a complete Vault snapshot")

// small bounds the files of an archive that are kept in memory: all but
// state.bin are less than a kilobyte.
const small = 64 << 10 // bytes

// maxFiles limits the number of files in an archive. A valid one has four.
const maxFiles = 16

// The files in an archive. The last holds the checksums encrypted with the seal key, and is missing if Vault failed
// while writing the archive.
const (
	metaFile   = "meta.json"
	stateFile  = "state.bin"
	sumsFile   = "SHA256SUMS"
	sealedFile = "SHA256SUMS.sealed"
)

// IsPart reports whether a snapshot has a file with this name.
func IsPart(name string) bool {
	return name == metaFile || name == stateFile || name == sumsFile || name == sealedFile
}

// Meta is the metadata at the start of a snapshot.
type Meta struct {
	Index uint64 // Raft index of the last change
	Term  uint64
}

// Info describes a fully verified snapshot.
type Info struct {
	Meta
	// Config is the seal configuration in the snapshot, or zero if it was not found.
	barrier.Config
	// Keys holds the entries from which Vault gets its keys.
	Keys barrier.Entries
	// UpgradeKey means that the previous encryption key decrypts the current one. Vault keeps that entry for the
	// standbys, for two minutes after a rotation.
	UpgradeKey bool
	// Sums is the archive's verified checksum list, and Sealed is the same list encrypted with the seal key.
	Sums, Sealed []byte
}

// Check reads an entire snapshot in constant memory and verifies its checksums. It returns ErrBad or r's error.
func Check(r io.Reader) (Info, error) { return check(r, func(Meta) {}) }

// check calls begun once it has read the metadata, which is the first file.
func check(r io.Reader, begun func(Meta)) (Info, error) {
	source := &failing{r: r}
	info, err := walk(source, begun)
	if source.err != nil {
		return Info{}, source.err
	}
	if err != nil {
		return Info{}, fmt.Errorf("%w: %w", ErrBad, err)
	}
	return info, nil
}

// failing records its reader's error, to distinguish it from a corrupt archive.
type failing struct {
	r   io.Reader
	err error
}

func (f *failing) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

func walk(r io.Reader, begun func(Meta)) (info Info, err error) {
	in := bufio.NewReader(r)
	packed, err := gzip.NewReader(in)
	if err != nil {
		return Info{}, fmt.Errorf("not a gzip file (%w)", err)
	}
	packed.Multistream(false)
	sums := map[string]string{}
	archive := tar.NewReader(packed)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return Info{}, fmt.Errorf("truncated or not a tar archive (%w)", err)
		}
		if len(sums) == maxFiles {
			return Info{}, fmt.Errorf("the archive has more than %d files", maxFiles)
		}
		sum := sha256.New()
		if err := info.read(h.Name, archive, sum, begun); err != nil {
			return Info{}, fmt.Errorf("%s in the archive: %w", h.Name, err)
		}
		sums[h.Name] = hex.EncodeToString(sum.Sum(nil))
	}
	// Verify the gzip trailer's checksum, and that no data follows it.
	if _, err := io.Copy(io.Discard, packed); err != nil {
		return Info{}, fmt.Errorf("the end of the archive is truncated or corrupt (%w)", err)
	}
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		return Info{}, errors.New("unexpected data after the end of the archive")
	}
	return info, info.compare(sums)
}

// read processes one file of the archive.
func (i *Info) read(name string, r io.Reader, sum hash.Hash, begun func(Meta)) error {
	tee := io.TeeReader(r, sum)
	if name == stateFile {
		_ = i.readSeal(tee)                // the caller has defaults
		_, err := io.Copy(io.Discard, tee) // the checksum covers the entire file, parsed or not
		return err
	}
	content, err := io.ReadAll(io.LimitReader(tee, small))
	if err != nil {
		return err
	}
	if len(content) == small {
		return fmt.Errorf("the file has %d bytes or more, but a few hundred are expected", small)
	}
	switch name {
	case metaFile:
		if err := json.Unmarshal(content, &i.Meta); err != nil || i.Index == 0 {
			return errors.New("no Raft index")
		}
		begun(i.Meta)
	case sumsFile:
		i.Sums = content
	case sealedFile:
		i.Sealed = content
	}
	return nil
}

// compare verifies the files against the checksum list.
func (i *Info) compare(sums map[string]string) error {
	for line := range strings.Lines(string(i.Sums)) {
		want, name, ok := strings.Cut(strings.TrimSpace(line), "  ")
		if !ok {
			return fmt.Errorf("cannot parse %s in the archive", sumsFile)
		}
		if got, found := sums[name]; !found || !strings.EqualFold(got, want) {
			return fmt.Errorf("%s in the archive does not match its listed checksum", name)
		}
	}
	for _, name := range []string{metaFile, stateFile} {
		if !bytes.Contains(i.Sums, []byte("  "+name)) {
			return fmt.Errorf("%s is missing from the archive or from its checksum list", name)
		}
	}
	if len(i.Sealed) == 0 {
		return fmt.Errorf("%s is missing from the archive, so Vault did not finish writing it", sealedFile)
	}
	return nil
}
