package supervisor

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// reloadTime is how long Vault takes to apply a new configuration.
const reloadTime = 300 * time.Millisecond

// stop delays SIGTERM until the sidecar has made another pod active; see package handover. It ignores
// errors, because Vault must stop anyway.
func (c container) stop(ctx context.Context) error {
	if !c.control.ActiveSince().IsZero() {
		// An HTTP/1.1 client opens a connection for each request that waits during the step-down, and would keep them
		// in its pool until Vault stops.
		_ = c.reconfigure(slowElections, closeConnections)
		time.Sleep(reloadTime)
	}
	_ = c.control.BeginStop()
	ended := c.control.AwaitHandover(ctx)
	if ended && c.control.State().Handover == control.HandoverStuck {
		_ = c.signal(unix.SIGQUIT) // Vault would lead Raft for ten more seconds without serving
	}
	return nil
}
