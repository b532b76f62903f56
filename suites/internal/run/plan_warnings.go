package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/suites/internal/run/preflight"
)

func (p Plan) hasFaults() bool {
	return slices.ContainsFunc(p.Disruptions, func(d Disruption) bool { return isChaos(d.Check) })
}

// addPreflight adds to the plan what would keep the run from injecting its faults. Only a dry run looks beyond the token.
func (in *inspector) addPreflight(ctx context.Context, p *Plan) {
	badToken := in.checkToken(ctx)
	if badToken != nil {
		p.Notes = append(p.Notes, "The run would stop before any disruption, because "+badToken.Error()+".")
	}
	if !in.plan.opts.DryRun || !p.hasFaults() {
		return
	}
	found := in.missingPermissions(ctx, in.plan.unsealsItself() && withoutStandby(in.plan.traits) != "")
	if badToken != nil && in.vault.target.HasAdminToken() { // a dry run without any token only shows the plan
		found.Blockers = append(found.Blockers, badToken.Error())
	}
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

// recoveryWarnings returns what could keep Vault from recovering by itself from the plan's disruptions.
func (in *inspector) recoveryWarnings(ctx context.Context, p Plan) (warnings []string) {
	t := in.vault.target
	if len(p.Disruptions) == 0 {
		return nil
	}
	for _, c := range []struct {
		change conformance.Untimed
		effect string
		// obstacle returns why nothing in the cluster undoes the change, or nil.
		obstacle func() error
	}{
		{conformance.CordonedNode, "a node stays cordoned", func() error { return watchdog.CheckPermissions(ctx, t, "") }},
		{conformance.HeldPod, "a pod can stay sealed", func() error { return in.vault.checkHoldExpiry(ctx) }},
		{conformance.RestrictedRole, "Vault cannot label its pods", func() error { return watchdog.CheckPermissions(ctx, t, t.Namespace) }},
		{conformance.DisabledKeys, "restarted pods stay sealed", func() error { return errors.New("only the run enables the unseal keys again") }},
		{conformance.PoweredOffNode, "a node stays powered off", in.plan.checkPowerExpiry},
	} {
		checks := p.disruptionsWhere(func(check conformance.Check) bool { return in.plan.untimedOf(check)&c.change != 0 })
		if checks == "" {
			continue
		}
		if err := c.obstacle(); err != nil {
			warnings = append(warnings, fmt.Sprintf("If the run is killed during %s, %s %s: %v.", checks, c.effect, untilRecover, err))
		}
	}
	disableAudit := p.disruptionsWhere(func(check conformance.Check) bool { return check.Lasting&conformance.NewAuditSalt != 0 })
	if disableAudit != "" && in.plan.permits(conformance.NewAuditSalt) {
		warnings = append(warnings, "If the run is killed during "+disableAudit+", an audit device can stay disabled "+untilRecover+".")
	}
	if in.plan.unsealsItself() {
		warnings = append(warnings, "If the run is killed, restarted pods stay sealed "+untilRecover+" or unseal them.")
	}
	return warnings
}

const untilRecover = "until you run `vaultproof recover`"

// disruptionsWhere returns the IDs of the matching checks, separated by commas.
func (p Plan) disruptionsWhere(matches func(conformance.Check) bool) string {
	var ids []string
	for _, d := range p.Disruptions {
		if matches(lookup(d.Check).Check) {
			ids = append(ids, d.Check)
		}
	}
	return strings.Join(ids, ", ")
}

func (v *subject) checkHoldExpiry(ctx context.Context) error {
	pods, err := v.target.Pods(ctx)
	if err != nil {
		return err
	}
	return fault.CheckHoldExpiry(v.target.SidecarContainer, pods...)
}

func (pl *planner) checkPowerExpiry() error {
	if !pl.onKind && !pl.hasPower {
		return nil // the run powers off no node
	}
	return errors.New("nothing in the cluster can start it")
}
