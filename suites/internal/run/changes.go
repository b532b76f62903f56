package run

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

// undoTimeout limits reverting the faults that are still active at the end of a run.
const undoTimeout = 3 * time.Minute

// changes holds what a run has changed or started in the cluster, and reverts it.
type changes struct {
	core
	recorder *recorder

	journal       *fault.Journal
	means         fault.Means           // used to revert faults
	claim         *fault.Claim          // the lock on the target; nil if none is held
	stopUnsealing func(context.Context) // nil unless the run unseals pods
	tenantsPaused bool
}

// takeOver reverts the faults of earlier runs, takes the lock on Vault and waits until it has recovered.
func (ch *changes) takeOver(ctx context.Context) error {
	t, clients := ch.vault.target, ch.vault.clients
	if err := ch.journal.SetTarget(ctx, t); err != nil {
		return err
	}
	ch.means.Power = clients.Power
	ch.means.Vault = t
	ch.means.Versions, _ = t.Custody.(fault.Versions)
	recovered, err := fault.Recover(ctx, t.Config, ch.plan.opts.Artifacts, ch.means)
	if err != nil {
		return fmt.Errorf("reverting the faults of an earlier run: %w", err)
	}
	ch.results.remarkKept(recovered.Kept)
	ch.vault.faults, err = fault.NewEnv(t.Config, t.Namespace, t.Container, ch.vault.runID, ch.journal)
	if err != nil {
		return err
	}
	ch.claim, err = ch.vault.faults.Claim(ctx)
	if err != nil {
		return err
	}
	if clients.CustodySwitch != nil {
		if err := clients.CustodySwitch.Heal(ctx); err != nil {
			return fmt.Errorf("reverting the key store faults of an earlier run: %w", err)
		}
	}
	waitForRecovery(ctx, recovered, t)
	return t.LogIn(ctx) // a fault of an earlier run may have prevented the login
}

// undoFaults reverts the faults that checks left active. After a second interrupt Ginkgo runs no deferred
// functions, and one that did run may have timed out.
func (ch *changes) undoFaults(ctx context.Context) {
	if ch.vault.faults == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	done, err := ch.vault.faults.RecoverOwn(ctx, ch.means)
	if err != nil {
		ch.results.recordInfraFailure("reverting the faults that were still active at the end of the run: " + err.Error())
	}
	ch.results.remarkKept(done.Kept)
	if len(done.Stripped) > 0 {
		ch.results.recordInfraFailure("pods were recreated because Chaos Mesh did not revert these faults: " + strings.Join(done.Stripped, ", "))
	}
}

// release releases the lock on the target, even if the cleanup timed out.
func (ch *changes) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := ch.claim.Release(ctx); err != nil {
		ch.results.recordInfraFailure(err.Error())
	}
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
