package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// withoutSpace fails every write.
type withoutSpace struct{ objectstore.Store }

func (withoutSpace) Put(context.Context, string, io.Reader) error { return syscall.ENOSPC }

func TestOnlyASnapshotThatOpensReplacesOthers(t *testing.T) {
	unknown := errors.New("the key store is unavailable")
	for name, c := range map[string]struct {
		opens        error
		full, stored bool
	}{
		"torn":                      {opens: barrier.ErrTorn},
		"other keys":                {opens: barrier.ErrWrongKey},
		"unknown":                   {opens: unknown, stored: true},
		"torn, on a full volume":    {opens: barrier.ErrTorn, full: true},
		"unknown, on a full volume": {opens: unknown, full: true},
	} {
		g, b := NewWithT(t), newBench(t, 1)
		var old []string
		for day := 1; day <= 3; day++ {
			old = append(old, Name(objectstore.Now(b.store).AddDate(0, 0, -day), 1, ours))
			g.Expect(b.store.Put(t.Context(), old[day-1], bytes.NewReader(b.vault.raw))).To(Succeed())
		}
		if c.full {
			b.store.Store = withoutSpace{b.store.Store}
		}
		b.taker.Opens = func(context.Context, barrier.Entries) error { return c.opens }
		taken, err := b.taker.Take(t.Context())
		g.Expect(err).To(MatchError(c.opens), name)
		if c.stored {
			old = append(old, taken.Name)
		}
		g.Expect(b.names()).To(ConsistOf(old), name)
	}
}
