package supervisor

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// reloadTime is how long Vault takes to apply a new configuration.
const reloadTime = 300 * time.Millisecond

// stop delays SIGTERM until the sidecar's concurrent hook has made another pod active; see package handover. It ignores
// errors, because Vault must stop anyway.
func (c container) stop(ctx context.Context) error {
	if !c.control.ActiveSince().IsZero() {
		// An HTTP/1.1 client opens a connection for each request that waits during the step-down, and would keep them
		// in its pool until Vault stops.
		_ = c.reconfigure(slowElections, closeConnections)
		time.Sleep(reloadTime)
	}
	_ = c.control.Update(func(s *control.State) { s.StoppingSince = time.Now() })
	if !c.awaitHandover(ctx, control.HandoverBegun, control.HookSkew) {
		// The kubelet restarts only this container, because Vault hangs.
		_ = c.control.Update(func(s *control.State) { s.StoppingSince = time.Time{} })
		return nil
	}
	c.awaitHandover(ctx, control.HandoverDone, control.HandoverLimit)
	if c.control.State().Handover == control.HandoverStuck {
		_ = c.signal(unix.SIGQUIT) // Vault would lead Raft for ten more seconds without serving
	}
	return nil
}

func (c container) awaitHandover(ctx context.Context, step control.Handover, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.control.Await(ctx, func(s control.State) bool { return s.Handover >= step })
}
