package rehearsal

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSecondCluster(t *testing.T) {
	for id, want := range map[string]string{"": "", "old": "", "new": "it runs cluster new, and the other pods run old"} {
		testutil.WantError(t, "cluster ID "+id, secondCluster("old", []target.PodState{{ClusterID: id}, {ClusterID: "old"}}), want)
	}
}

func TestLostKeys(t *testing.T) {
	stored := []string{"Secret keys"}
	testutil.WantError(t, "emptied", lostKeys(stored, nil, applyReplacesKeys, "that"), "no longer in Secret keys")
	testutil.WantError(t, "kept", lostKeys(stored, stored, applyReplacesKeys, "that"), "")
	testutil.WantError(t, "never stored", lostKeys(nil, nil, applyReplacesKeys, "that"), "")
}
