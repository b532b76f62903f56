package conformance

import (
	"context"
	"fmt"
	"log/slog"
)

// tenancyArea is the area of the checks that need the tenant cluster.
const tenancyArea = "tenancy"

// Sleeper pauses a cluster while it is not needed, and resumes it.
type Sleeper interface {
	// Rest pauses the cluster. It keeps its state and stops responding.
	Rest(ctx context.Context) error
	// Wake resumes the cluster and waits until it responds.
	Wake(ctx context.Context) error
}

// tenantsFor pauses the tenant cluster during faults, unless the check needs it, so that it takes no CPU from Vault
// while outages are measured.
func (s *session) tenantsFor(ctx context.Context, c registered) {
	s.setTenantsPaused(ctx, (c.kind == Chaos || c.check.Last) && c.check.Area != tenancyArea)
}

func (s *session) setTenantsPaused(ctx context.Context, pause bool) {
	sleeper := s.opts.Tenants.Sleeper
	if sleeper == nil || pause == s.tenantsPaused {
		return
	}
	if pause {
		if err := sleeper.Rest(ctx); err != nil {
			slog.Warn("cannot pause the tenant cluster, so it keeps running during fault injection", "reason", err.Error())
			return
		}
	} else if err := sleeper.Wake(ctx); err != nil {
		s.recordInfraFailure(fmt.Sprintf("cannot resume the paused tenant cluster: %v", err))
	}
	s.tenantsPaused = pause
}
