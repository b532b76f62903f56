package run

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// changes holds what a run has started or paused in addition to its faults.
type changes struct {
	core
	recorder *recorder

	stopUnsealing func(context.Context) // nil unless the run unseals pods
	tenantsPaused bool
}

// tenancyArea is the area of the checks that need the tenant cluster.
const tenancyArea = "tenancy"

// tenantsFor pauses the tenant cluster during faults, unless the check needs it, so that it takes no CPU from Vault
// while outages are measured.
func (ch *changes) tenantsFor(ctx context.Context, c registered) {
	ch.setTenantsPaused(ctx, (c.Kind == conformance.Chaos || c.Check.Last) && c.Check.Area != tenancyArea)
}

func (ch *changes) setTenantsPaused(ctx context.Context, pause bool) {
	sleeper := ch.vault.clients.Sleeper
	if sleeper == nil || pause == ch.tenantsPaused {
		return
	}
	if pause {
		if err := sleeper.Rest(ctx); err != nil {
			slog.Warn("cannot pause the tenant cluster, so it keeps running during fault injection", "reason", err.Error())
			return
		}
	} else if err := sleeper.Wake(ctx); err != nil {
		ch.results.recordInfraFailure(fmt.Sprintf("cannot resume the paused tenant cluster: %v", err))
	}
	ch.tenantsPaused = pause
}
