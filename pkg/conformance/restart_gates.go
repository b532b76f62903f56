package conformance

import (
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// restartGate is a read-only check whose failure means that a pod would not come back or could not lead. It permits
// restarts only if it has passed or does not apply.
type restartGate struct {
	id string
	// harmlessTo reports whether the finding cannot turn a disruption into an outage. Only then does accepting the
	// finding permit that disruption. It is nil if the finding endangers all of them.
	harmlessTo func(next registered) bool
}

// emptyVolumeCheck deletes a standby's volume.
const emptyVolumeCheck = "REH-02"

var restartGates = []restartGate{
	{id: "OPS-18"},
	{id: "OPS-23"},
	{id: "OPS-25"},
	{id: "OPS-24", harmlessTo: func(registered) bool { return true }}, // a restart loads the certificate that OPS-23 has verified
	{id: "OPS-26", harmlessTo: func(next registered) bool { return next.check.ID != emptyVolumeCheck }},
	{id: "OPS-27", harmlessTo: func(next registered) bool { return !next.injectsFault() }},
}

// restartBlocked returns why a check must not restart a pod or inject a fault; nil if it may, or does neither.
func (s *session) restartBlocked(next registered) error {
	if next.kind != Chaos && next.disruption(s.traits) == "" {
		return nil
	}
	for _, gate := range restartGates {
		if err := s.blockedBy(gate, next); err != nil {
			return err
		}
	}
	// Without an unsealer, OPS-19 always fails, and unattended decides.
	automatic := s.traits.Unsealing != target.UnsealManual && s.traits.Unsealing != target.UnsealUnverified && !s.opts.Unseal
	result, _ := s.result(unsealCheck)
	if automatic && (result.Status == report.Failed || result.Status == report.Inconclusive) {
		return s.blockedUnlessAccepted(result, false)
	}
	return nil
}

func (s *session) blockedBy(gate restartGate, next registered) error {
	result, exists := s.gateResult(gate.id)
	if !exists || result.Status == report.Passed || result.Inapplicable {
		return nil
	}
	err := s.blockedUnlessAccepted(result, gate.harmlessTo != nil && gate.harmlessTo(next))
	if err != nil || result.Status == report.Failed {
		s.store(result)
	}
	return err
}

// blockedUnlessAccepted returns why a gate that has not passed blocks a disruption, or nil if the user accepts the risk.
// An acceptance may have been written for a dangerous finding, so it does not cover a timeout that hides the finding.
func (s *session) blockedUnlessAccepted(gate report.Check, harmless bool) error {
	acceptable := harmless || gate.Denied
	if acceptable && s.accepts(gate.ID) {
		if gate.Status != report.Failed {
			s.remark("Restarts were permitted without the evidence of " + gate.ID + ", which is accepted: " + gate.Reason)
		}
		return nil
	}
	reason := gate.ID + " failed, so nothing was restarted and no fault was injected: fix that finding first"
	if gate.Status != report.Failed {
		reason = gate.ID + " could not verify that a restart is safe, so nothing was restarted and no fault was injected: fix the cause that it reports"
	}
	if acceptable {
		reason += ", or accept it with --accepted"
	}
	return report.BlockedError{By: gate.ID, NotRun: true, Reason: reason}
}

// accepts reports whether a check's finding is accepted today.
func (s *session) accepts(id string) bool {
	today := time.Now().Format(time.DateOnly)
	return slices.ContainsFunc(s.accepted, func(a report.Acceptance) bool { return a.Check == id && today <= a.Until })
}

// gateResult returns the result of a gate, and false if the program does not have that check. Read-only checks run
// first, so a gate without a result is not selected. It is then evaluated once, and appears in the report only if it
// fails or blocks a check.
func (s *session) gateResult(id string) (report.Check, bool) {
	if result, ran := s.result(id); ran {
		return result, true
	}
	i := slices.IndexFunc(catalogue, func(c registered) bool { return c.check.ID == id })
	if i < 0 {
		return report.Check{}, false
	}
	once := s.shared.get("restart gate " + id)
	once.mu.Lock()
	defer once.mu.Unlock()
	if !once.made {
		once.made, once.value = true, s.evaluateGate(catalogue[i])
	}
	return once.value.(report.Check), true
}

func (s *session) evaluateGate(c registered) report.Check {
	ctx := context.Background()
	if s.parallel != nil {
		ctx = s.parallel.ctx
	}
	ctx, cancel := context.WithTimeout(ctx, c.check.life())
	defer cancel()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
	defer undo.run()
	r, started := s.newCase(c.check, undo.add), time.Now()
	err := s.guard(func() error {
		switch why, err := s.inapplicable(c.check); {
		case err != nil:
			return r.ObservationError(err)
		case why != "":
			return r.NotApplicable("%s", why)
		}
		return c.body(parallelSpec{ctx}, r)
	})
	if ctx.Err() != nil {
		err = r.Inconclusive("the check was stopped: %w", context.Cause(ctx))
	}
	return r.sum(r.conclude(err), time.Since(started))
}
