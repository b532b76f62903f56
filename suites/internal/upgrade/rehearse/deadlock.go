package rehearse

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// errDeadlock means that Vault deadlocked while it stopped autopilot, before a restore or during a step-down. Vault
// holds the lock of the Raft backend while it waits for autopilot, and a periodic update that has just started needs
// the same lock. That depends only on timing, so it is not a finding about the upgrade or the snapshot.
var errDeadlock = errors.New("Vault deadlocked while it stopped autopilot, which can happen with any data on a busy node")

// deadlock returns errDeadlock if a pod began to stop autopilot and logged no later step of the teardown. Call it only
// after a timeout, because a healthy pod passes through that state.
func (c *raftCopy) deadlock(ctx context.Context) error {
	for _, pod := range c.names {
		log := c.logTail(ctx, pod)
		last := func(message string) int { return strings.LastIndex(log, message) }
		if last("stopping raft active node") > max(last("stopping rollback manager"), last("pre-seal teardown complete")) {
			return fmt.Errorf("pod %s: %w: run the rehearsal again", pod, errDeadlock)
		}
	}
	return nil
}
