package snapshot

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// prunedConcurrently is a store whose oldest snapshot is deleted right after it is listed.
type prunedConcurrently struct{ objectstore.Store }

func (p prunedConcurrently) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	all, err := p.Store.List(ctx, prefix)
	if err == nil {
		err = p.Store.Delete(ctx, all[0].Name)
	}
	return all, err
}

func TestDeleteSeriesKeepsOtherSeries(t *testing.T) {
	const original = "0a1b2c3d-0000-4000-8000-000000000000"
	store, err := objectstore.Open(objectstore.Options{URL: "file://" + t.TempDir()})
	testutil.Must(t, err)
	for i, series := range []string{original, original, Series(original, "vault@0000000b", nil), "ffffffff"} {
		name := Name(time.Now().Add(time.Duration(i-9)*time.Hour), 7, series)
		testutil.Must(t, store.Put(t.Context(), name, strings.NewReader("x")))
	}
	testutil.Must(t, DeleteSeries(t.Context(), prunedConcurrently{store}, original))
	testutil.WantError(t, "without a series", DeleteSeries(t.Context(), store, ""), "refusing to delete")
	left, err := List(t.Context(), store, "")
	testutil.Must(t, err)
	if len(left) != 2 {
		t.Errorf("%v are left, want the restored Vault's and the other Vault's", left)
	}
}
