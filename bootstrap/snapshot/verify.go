package snapshot

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
)

// Checked is the result of the last snapshot verification.
type Checked struct {
	Name  string `json:"name"`
	Whole bool   `json:"whole"`
}

// digest hashes and counts what is written to it.
type digest struct {
	hash.Hash
	size int64 // bytes
}

func newDigest() *digest { return &digest{Hash: sha256.New()} }

func (d *digest) Write(p []byte) (int, error) {
	d.size += int64(len(p))
	return d.Hash.Write(p)
}

// readBack reads and verifies a stored snapshot. It returns ErrBad if the snapshot is corrupt.
func (t *Taker) readBack(ctx context.Context, name string) (Taken, *digest, error) {
	r, err := t.Store.Get(ctx, name)
	if err != nil {
		return Taken{}, nil, err
	}
	defer r.Close()
	found := newDigest()
	info, err := Check(io.TeeReader(r, found))
	if err != nil {
		return Taken{}, nil, fmt.Errorf("%s: %w", t.Store.URL(name), err)
	}
	at, _, _ := taken(name)
	return Taken{Name: name, At: at, Index: info.Index, Size: found.size}, found, nil
}

// verifyNew reads back the new snapshot and compares it with what was sent. A corrupt one is deleted, so that it does
// not count as the latest. A temporarily unreadable one is kept, and verified before the next snapshot.
func (t *Taker) verifyNew(ctx context.Context, cluster, name string, sent *digest) (Taken, error) {
	done, found, err := t.readBack(ctx, name)
	if err == nil && (found.size != sent.size || !bytes.Equal(found.Sum(nil), sent.Sum(nil))) {
		err = fmt.Errorf("%w: %s has %d bytes with SHA-256 %x, but %d with %x were sent",
			ErrBad, t.Store.URL(name), found.size, found.Sum(nil), sent.size, sent.Sum(nil))
	}
	switch {
	case errors.Is(err, ErrBad):
		t.checked = Checked{Name: name}
		return Taken{}, errors.Join(err, deleteOwned(ctx, t.Store, cluster, name))
	case err != nil:
		return Taken{}, err
	}
	t.checked = Checked{Name: name, Whole: true}
	return done, nil
}

// valid reports whether a stored snapshot passes verification; another pod may have stopped before verifying it. The
// result is cached, because verification reads the entire snapshot.
func (t *Taker) valid(ctx context.Context, name string) (bool, error) {
	if t.checked.Name == name {
		return t.checked.Whole, nil
	}
	ctx, cancel := context.WithTimeout(ctx, takeTimeout)
	defer cancel()
	defer t.busy.Store(t.busy.Swap(true))
	found, _, err := t.readBack(ctx, name)
	if err != nil && !errors.Is(err, ErrBad) {
		return false, fmt.Errorf("reading back the newest snapshot: %w", err)
	}
	t.checked = Checked{Name: name, Whole: err == nil}
	if err != nil {
		t.report.Error = err.Error()
		t.Log.Error("the newest snapshot failed verification; taking another", "error", t.report.Error)
		t.sendReport()
		return false, nil
	}
	t.report.Last = found
	return true, nil
}
