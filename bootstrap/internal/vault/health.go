package vault

import (
	"context"
	"fmt"
)

// Health is the part of sys/health that labels and snapshots need.
type Health struct {
	Initialised, Sealed bool
	Active, PerfStandby bool // both false on a standby or sealed Vault
	Version             string
	Cluster             string // cluster ID; empty while sealed
}

// Health queries the pod's sys/health. Vault delays the response while it becomes active or joins Raft.
func (c *Client) Health(ctx context.Context) (Health, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	h, err := c.api.Sys().HealthWithContext(ctx)
	if err != nil {
		return Health{}, fmt.Errorf("reading Vault's health status: %w", err)
	}
	open := h.Initialized && !h.Sealed && (h.RemovedFromCluster == nil || !*h.RemovedFromCluster)
	return Health{Initialised: h.Initialized, Sealed: h.Sealed, Active: open && !h.Standby && !h.PerformanceStandby,
		PerfStandby: h.PerformanceStandby, Version: h.Version, Cluster: h.ClusterID}, nil
}
