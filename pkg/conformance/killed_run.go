package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Untimed is a set of changes that no timer undoes. Combine them with |. The plan of a run warns about those that would
// outlive it if it were killed.
type Untimed uint8

const (
	// CordonedNode is the change of fault.NodeDrain.
	CordonedNode Untimed = 1 << iota
	// HeldPod is the change of fault.HeldSeal.
	HeldPod
	// RestrictedRole is the change of fault.PatchDenied.
	RestrictedRole
	// DisabledKeys is the change of fault.CustodyLoss.
	DisabledKeys
	// PoweredOffNode is the change of fault.PowerOff.
	PoweredOffNode
)

// recoveryWarnings returns what could keep Vault from recovering by itself from the plan's disruptions.
func (s *session) recoveryWarnings(ctx context.Context, p Plan) (warnings []string) {
	if len(p.Disruptions) == 0 {
		return nil
	}
	for _, c := range []struct {
		change Untimed
		effect string
		// obstacle returns why nothing in the cluster undoes the change, or nil.
		obstacle func() error
	}{
		{CordonedNode, "a node stays cordoned", func() error { return watchdog.CheckPermissions(ctx, s.target, "") }},
		{HeldPod, "a pod can stay sealed", func() error { return s.checkHoldExpiry(ctx) }},
		{RestrictedRole, "Vault cannot label its pods", func() error { return watchdog.CheckPermissions(ctx, s.target, s.target.Namespace) }},
		{DisabledKeys, "restarted pods stay sealed", func() error { return errors.New("only the run enables the unseal keys again") }},
		{PoweredOffNode, "a node stays powered off", s.checkPowerExpiry},
	} {
		checks := p.disruptionsWhere(func(check Check) bool { return check.Untimed&c.change != 0 })
		if checks == "" {
			continue
		}
		if err := c.obstacle(); err != nil {
			warnings = append(warnings, fmt.Sprintf("If the run is killed during %s, %s %s: %v.", checks, c.effect, untilRecover, err))
		}
	}
	disableAudit := p.disruptionsWhere(func(check Check) bool { return check.Lasting&NewAuditSalt != 0 })
	if disableAudit != "" && s.permits(NewAuditSalt) {
		warnings = append(warnings, "If the run is killed during "+disableAudit+", an audit device can stay disabled "+untilRecover+".")
	}
	if s.unsealsItself() {
		warnings = append(warnings, "If the run is killed, restarted pods stay sealed "+untilRecover+" or unseal them.")
	}
	if err := s.target.CheckPeerRemoval(ctx, s.traits, 0); errors.Is(err, target.ErrNoPrivilege) {
		warnings = append(warnings, "The token may not read autopilot's configuration. If cleanup_dead_servers is enabled with "+
			"a threshold of a few minutes, a fault can permanently remove a pod from the Raft cluster.")
	}
	return warnings
}

const untilRecover = "until you run `vaultproof recover`"

// disruptionsWhere returns the IDs of the matching checks, separated by commas.
func (p Plan) disruptionsWhere(matches func(Check) bool) string {
	var ids []string
	for _, d := range p.Disruptions {
		if matches(lookup(d.Check).check) {
			ids = append(ids, d.Check)
		}
	}
	return strings.Join(ids, ", ")
}

func (s *session) checkHoldExpiry(ctx context.Context) error {
	pods, err := s.target.Pods(ctx)
	if err != nil {
		return err
	}
	return fault.CheckHoldExpiry(s.target.SidecarContainer, pods...)
}

func (s *session) checkPowerExpiry() error {
	if !s.onKind && s.opts.Power == nil {
		return nil // the run powers off no node
	}
	return errors.New("nothing in the cluster can start it")
}
