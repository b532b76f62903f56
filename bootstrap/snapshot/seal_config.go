package snapshot

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// largestEntry bounds the entries that are kept in memory. It is Raft's default limit, which a keyring cannot exceed.
const largestEntry = 1 << 20

var errNoSeal = errors.New("no seal configuration found")

// readSeal finds the seal's entries in state.bin.
func (i *Info) readSeal(state io.Reader) error {
	i.Keys = barrier.Entries{}
	for e, err := range entries(state, largestEntry) {
		if err != nil {
			return err
		}
		key := e.Key()
		if slices.Contains(barrier.Paths, key) {
			i.Keys[key] = slices.Clone(e.Value())
		}
		if key >= barrier.UpgradePrefix && i.Keys[barrier.SealConfigPath] != nil { // the entries are sorted
			i.UpgradeKey = strings.HasPrefix(key, barrier.UpgradePrefix)
			break
		}
	}
	i.Config = i.Keys.Config()
	if i.Config == (barrier.Config{}) {
		return errNoSeal
	}
	return nil
}

// Peek returns the seal's part of the Info of a new snapshot. It reads only the start of a large one.
func Peek(ctx context.Context, source Source, token []byte) (info Info, err error) {
	body, err := source.Snapshot(ctx, token)
	if err != nil {
		return info, err
	}
	defer body.Close()
	packed, err := gzip.NewReader(body)
	if err == nil {
		archive := tar.NewReader(packed)
		header := &tar.Header{}
		for err == nil && header.Name != stateFile {
			header, err = archive.Next()
		}
		if err == nil {
			err = info.readSeal(archive)
		}
	}
	if err != nil {
		return info, fmt.Errorf("reading Vault's snapshot: %w", err)
	}
	_, _ = io.CopyN(io.Discard, body, 1<<20) // Vault logs an error unless its client reads to the end
	return info, nil
}
