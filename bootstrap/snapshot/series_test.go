package snapshot

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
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

func TestOutdatedDeploymentsAreNotCurrent(t *testing.T) {
	const old, restored = "vault-0.vault@0000000a", "vault-0.vault@0000000b"
	for name, later := range map[string][]keys.Claim{
		"superseded": {{Holder: restored, Phase: keys.Stored, Restored: true, Event: keys.Superseding}},
		"retired":    {{Holder: restored, Phase: keys.Stored, Restored: true}, {Holder: old, Phase: keys.Stored, Retired: true}},
	} {
		history := keys.History{{Holder: old, Phase: keys.Stored}}
		for _, claim := range later {
			history = append(history, keys.Signature{Claim: claim})
		}
		outdated := []Found{{Cluster: "8d2c085e"}, {Cluster: Series("8d2c085e", keys.DeploymentOf(old), nil)}}
		if got := Current(outdated, history); !slices.Equal(got, outdated) {
			t.Errorf("%s: before the restored Vault's first snapshot, the candidates are %v", name, got)
		}
		current := Found{Cluster: Series("8d2c085e", keys.DeploymentOf(restored), history)}
		if got := Current(append(outdated, current), history); !slices.Equal(got, []Found{current}) {
			t.Errorf("%s: the candidates are %v, want only the restored Vault's", name, got)
		}
	}
}
