package supervisor

import (
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vaultdb"
)

// discardUnfinishedJoin repairs a pod that was stopped after it answered the leader's challenge, and before it received
// any data. Vault could neither use that Raft state, whose TLS key is part of the data, nor join again: it would fail
// with "cluster already has state". Any doubt leaves the storage unchanged.
func (c container) discardUnfinishedJoin() {
	if !vaultdb.IsUnjoined(c.path(database)) {
		return
	}
	// The log is kept, because it has the newest writes if the pod had data and lost vault.db.
	dir := fmt.Sprintf("unjoined-%d", time.Now().UnixNano())
	c.logf("this pod has Raft state but no data, so it was stopped while it joined; "+
		"moving that state to %s to join again", dir)
	err := c.moveAside(dir)
	if err != nil {
		c.logf("cannot move the Raft state, so delete this pod's PVC and then the pod: %v", err)
	}
}
