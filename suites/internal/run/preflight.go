package run

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/suites/internal/run/preflight"
)

func (p Plan) hasFaults() bool {
	return slices.ContainsFunc(p.Disruptions, func(d Disruption) bool { return isChaos(d.Check) })
}

// addPreflight adds to the plan of a dry run what would keep the run from injecting its faults.
func (in *inspector) addPreflight(ctx context.Context, p *Plan) {
	if !in.plan.opts.DryRun || !p.hasFaults() {
		return
	}
	found := in.missingPermissions(ctx, in.plan.unsealsItself() && withoutStandby(in.plan.traits) != "")
	found.Add(preflight.Network(ctx, in.vault.target, in.plan.traits))
	if in.plan.unsealsItself() {
		keys, err := in.vault.target.KeyHolder()
		if err == nil {
			err = keys.Prepare(ctx)
		}
		if err != nil {
			found.Blockers = append(found.Blockers, "--unseal: "+err.Error())
		}
	}
	p.Notes, p.blocked = append(p.Notes, found.Notes...), found.Err()
}

// missingPermissions compares the credentials with the documented ones of the profile failover.
func (in *inspector) missingPermissions(ctx context.Context, generatesRoot bool) (found preflight.Result) {
	if !in.plan.failover {
		return found
	}
	found.Add(preflight.Roles(ctx, in.vault.target))
	if in.vault.target.Custody == nil { // the tokens in a key store have other policies
		found.Add(preflight.Policy(ctx, in.vault.target, generatesRoot))
	}
	return found
}

// withOtherObstacles completes the error of a dry run that lacks the permissions to make a plan, so that the user can
// fix everything at once.
func (in *inspector) withOtherObstacles(ctx context.Context, err error) error {
	if !in.plan.opts.DryRun || in.vault.target == nil {
		return err
	}
	found := in.missingPermissions(ctx, false)
	if in.plan.failover {
		found.Add(preflight.Network(ctx, in.vault.target, in.plan.traits))
	}
	others := slices.Concat(found.Blockers, found.Notes)
	if len(others) == 0 {
		return err
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(others, "\n"))
}

// warnOfBlockedProber does not stop the run, because the cluster may not enforce NetworkPolicies.
func (in *inspector) warnOfBlockedProber(ctx context.Context) {
	if !in.plan.preview().hasFaults() {
		return
	}
	for _, blocked := range preflight.Network(ctx, in.vault.target, in.plan.traits).Blockers {
		slog.Warn(blocked)
	}
}
