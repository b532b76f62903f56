package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
)

// peersFile replaces the Raft configuration when Vault is unsealed. Vault then deletes it.
const peersFile = dataDir + "/raft/peers.json"

// raftFiles are the entries of the data volume that belong to Vault.
var raftFiles = []string{"vault.db", "raft"}

// rebuild empties storage that was initialized, but whose keys were lost before the first unseal. Package storage
// describes the markers. The request is removed last, so that the work is repeated after a crash.
func (c container) rebuild() error {
	markers, err := storage.Open(c.path(dataDir, "bootstrap"))
	if errors.Is(err, fs.ErrNotExist) { // the sidecar has never run
		return nil
	} else if err != nil {
		return err
	}
	asked, err := markers.RebuildAskedAt()
	if err != nil || asked.IsZero() {
		return err
	}
	mark, fresh, err := markers.Fresh()
	switch {
	case fresh && c.autoUnseal() && mark.Purpose != storage.Restore:
		// Another client could have called sys/init first and written data.
		dir := fmt.Sprintf("abandoned-%d", asked.Unix())
		c.logf("moving storage whose keys were lost to %s, as the bootstrap sidecar asked", dir)
		err = c.moveAside(dir)
	case fresh:
		c.logf("emptying storage that was never opened, as the bootstrap sidecar asked")
		err = errors.Join(os.RemoveAll(c.path(dataDir, raftFiles[0])), os.RemoveAll(c.path(dataDir, raftFiles[1])))
	}
	if err != nil {
		return err
	}
	unix.Sync()
	return markers.Rebuilt()
}

func (c container) moveAside(dir string) error {
	err := os.MkdirAll(c.path(dataDir, dir), 0o755)
	if err != nil {
		return err
	}
	for _, name := range raftFiles {
		err := os.Rename(c.path(dataDir, name), c.path(dataDir, dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// recoverQuorum makes this pod the only voter. That cannot be undone, so it copies the data first. After a failure,
// Vault starts with its data unchanged, and no copy remains.
func (c container) recoverQuorum(ctx context.Context) {
	staged, peers := c.path(tmpDir, "copy"), c.path(tmpDir, "peers.json")
	name := fmt.Sprintf("before-recovery-%d", time.Now().Unix())
	c.logf("copying the data to %s, to recover the quorum", name)
	err := c.copyData(ctx, staged)
	if err == nil {
		err = c.writePeers(peers)
	}
	unix.Sync()
	if err == nil && !c.control.AcceptRecovery() {
		err = errors.New("the request has ended")
	}
	if err == nil {
		err = os.Rename(staged, c.path(dataDir, name))
	}
	if err == nil {
		err = os.Rename(peers, c.path(peersFile))
	}
	if err != nil {
		err = errors.Join(err, os.RemoveAll(staged), os.RemoveAll(peers),
			c.control.Update(func(s *control.State) { s.Recovery.Failed = true }))
		c.logf("the quorum is not recovered: %v", err)
		return
	}
	unix.Sync()
	c.logf("this pod becomes the only voter when Vault is unsealed")
}

func (c container) copyData(ctx context.Context, staged string) error {
	err := os.Mkdir(staged, 0o755)
	if err != nil {
		return err
	}
	// Unlike os.CopyFS, cp keeps the files private.
	command := exec.CommandContext(ctx, "cp", "-R", raftFiles[0], raftFiles[1], staged)
	command.Dir, command.Stderr = c.path(dataDir), c.out
	return command.Run() // cp logs the cause of its failure
}

func (c container) writePeers(file string) error {
	type peer struct {
		ID      string `json:"id"`
		Address string `json:"address"`
	}
	own := peer{c.getenv("VAULT_RAFT_NODE_ID"), strings.TrimPrefix(c.getenv("VAULT_CLUSTER_ADDR"), "https://")}
	content, err := json.Marshal([]peer{own})
	if err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}
