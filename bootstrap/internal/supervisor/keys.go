package supervisor

import (
	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vaultdb"
)

const database = dataDir + "/vault.db"

func (c container) keyEntries() (barrier.Entries, error) { return vaultdb.Read(c.path(database)) }

// prepareKeys carries out the repair that the sidecar has requested, and records the encryption key with which Vault
// starts. Vault starts even after a failure, and the sidecar then repeats its request.
func (c container) prepareKeys() {
	entries, _ := c.keyEntries() // an empty volume has none
	repair := c.control.KeyState().Repair
	if repair != nil {
		err := vaultdb.Apply(c.path(database), *repair)
		if err != nil {
			c.logf("the incomplete key rotation is not repaired: %v", err)
		} else {
			c.logf("repaired an incomplete key rotation, as the bootstrap sidecar requested")
		}
	}
	err := c.control.SetKeyState(control.KeyState{Term: entries.Term()})
	if err != nil {
		c.logf("cannot record the term of Vault's encryption key: %v", err)
	}
}
