package conformance

import (
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// restartGate is a read-only check whose failure means that a pod would not come back or could not lead.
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
		harmless := gate.harmlessTo != nil && gate.harmlessTo(next)
		if harmless && s.accepts(gate.id) || !s.gateFailed(gate.id) {
			continue
		}
		reason := gate.id + " failed, so nothing was restarted and no fault was injected: fix that finding first"
		if harmless {
			reason += ", or accept it with --accepted"
		}
		return report.BlockedError{By: gate.id, NotRun: true, Reason: reason}
	}
	// Without an unsealer, OPS-19 always fails, and unattended decides.
	automatic := s.traits.Unsealing != target.UnsealManual && s.traits.Unsealing != target.UnsealUnverified && !s.opts.Unseal
	if result, _ := s.result(unsealCheck); automatic && result.Status == report.Failed {
		return report.BlockedError{By: unsealCheck, NotRun: true, Reason: unsealCheck + " failed, so nothing was restarted and no fault was injected: fix that finding first"}
	}
	return nil
}

// accepts reports whether a check's finding is accepted today.
func (s *session) accepts(id string) bool {
	today := time.Now().Format(time.DateOnly)
	return slices.ContainsFunc(s.accepted, func(a report.Acceptance) bool { return a.Check == id && today <= a.Until })
}

// gateFailed reports whether a gate has failed. Read-only checks run first, so one without a result is not selected. It
// is then evaluated once, and appears in the report only if it fails.
func (s *session) gateFailed(id string) bool {
	once := s.shared.get("restart gate " + id)
	once.mu.Lock()
	defer once.mu.Unlock()
	i := slices.IndexFunc(catalogue, func(c registered) bool { return c.check.ID == id })
	if _, ran := s.result(id); !ran && !once.made && i >= 0 {
		once.made = true
		if result := s.evaluateGate(catalogue[i]); result.Status == report.Failed {
			s.store(result)
		}
	}
	result, _ := s.result(id)
	return result.Status == report.Failed
}

func (s *session) evaluateGate(c registered) report.Check {
	if why, err := s.inapplicable(c.check); why != "" || err != nil {
		return report.Check{Status: report.Skipped}
	}
	ctx := context.Background()
	if s.parallel != nil {
		ctx = s.parallel.ctx
	}
	ctx, cancel := context.WithTimeout(ctx, c.check.life())
	defer cancel()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
	defer undo.run()
	r, started := s.newCase(c.check, undo.add), time.Now()
	err := s.guard(func() error { return c.body(parallelSpec{ctx}, r) })
	if ctx.Err() != nil {
		return report.Check{Status: report.Inconclusive}
	}
	return r.sum(err, time.Since(started))
}
