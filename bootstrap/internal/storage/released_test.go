package storage

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Since release fa104aa0, the restore of a Vault with a Shamir seal writes markers without a claim.
func TestReleasedRestoreMarkersWithoutAClaimAreRead(t *testing.T) {
	for name, loaded := range map[string]bool{"restoring": false, "loaded": true} {
		dir, err := Open("testdata/fa104aa0/" + name)
		testutil.Must(t, err)
		got, _, err := dir.Fresh()
		testutil.Must(t, err)
		want := Fresh{Purpose: Restore, Loaded: loaded, At: time.Date(2027, 1, 5, 14, 20, 0, 0, time.UTC)}
		if got != want {
			t.Errorf("%s: the marker is %+v, want %+v", name, got, want)
		}
	}
}
