package conformance

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// blockedBy returns why a result blocks a disruption, or nil if it passed or the user accepts the risk. An acceptance
// may have been written for a dangerous finding, so it does not cover a timeout that hides the finding.
func (s *session) blockedBy(gate report.Check, harmless bool) error {
	acceptable := harmless || gate.Denied
	switch {
	case gate.Status == report.Passed && s.outsideRun:
		s.store(gate)
		return nil
	case gate.Status == report.Passed, gate.Inapplicable:
		return nil
	case gate.Denied && s.outsideRun: // the roles of a test may be narrower than those of a run
		s.warnOfDenied(gate)
		return nil
	case acceptable && s.accepts(gate) && gate.Status == report.Failed:
		s.storeGate(gate)
		return nil
	case acceptable && s.accepts(gate):
		s.remark("Restarts were permitted without the evidence of " + gate.ID + ", which is accepted: " + gate.Reason)
		return nil
	}
	s.storeGate(gate)
	if s.outsideRun {
		var hint string
		if harmless && len(s.libraryGates) > 0 && len(gate.Findings) > 0 {
			hint = fmt.Sprintf(". To accept it, add the check %s with the cause %s to the file of Options.Accepted", gate.ID, gate.Findings[0].Cause)
		}
		return fmt.Errorf("Vault might not recover (restart precondition %s %s): %s%s", gate.ID, gate.Status, s.describe(gate), hint)
	}
	reason := gate.ID + " failed, so " + s.notDisrupted() + ": fix that finding first"
	if gate.Status != report.Failed {
		reason = gate.ID + " could not verify that a restart is safe, so " + s.notDisrupted() + ": fix the cause that it reports"
	}
	if acceptable {
		reason += ", or accept it with --accepted"
	}
	if !slices.Contains(s.required, gate.ID) { // the verdict lists only the findings of the profile
		reason += ". " + gate.ID + " reports: " + s.describe(gate)
	}
	return report.BlockedError{By: gate.ID, NotRun: true, Reason: reason}
}

func (s *session) notDisrupted() string {
	if s.disrupted.Load() {
		return "this run performs no further restarts or faults"
	}
	return "nothing was restarted and no fault was injected"
}

// describe returns what a gate observed, followed by the fix of its first finding.
func (s *session) describe(gate report.Check) string {
	results := []report.Check{gate}
	advise(results, Checks())
	text := strings.Join(slices.Compact(strings.Split(gate.Reason, "\n")), "; ")
	if findings := results[0].Findings; len(findings) > 0 && findings[0].Advice != nil && findings[0].Advice.Mend != "" {
		text += ". " + findings[0].Advice.Mend
	}
	return s.printable(strings.TrimSuffix(text, "."))
}

// storeGate is like store, but adds new findings to an earlier failure, which may have been accepted.
func (s *session) storeGate(gate report.Check) {
	s.store(gate)
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := s.results[gate.ID]
	for _, f := range gate.Findings {
		if !slices.ContainsFunc(stored.Findings, func(other report.Finding) bool { return sameCause(f, other) }) {
			stored.Findings = append(slices.Clip(stored.Findings), f)
			stored.Reason += "; " + strings.Join(f.Observed, "; ")
		}
	}
	s.results[gate.ID] = stored
}

// warnOfDenied reports once that a missing permission hides a gate, which must not stop the roles of earlier releases.
func (s *session) warnOfDenied(gate report.Check) {
	if _, repeated := s.deniedGates.LoadOrStore(gate.ID, true); !repeated {
		slog.Warn("disrupting Vault without the evidence of a restart precondition", "check", gate.ID, "reason", gate.Reason)
		s.remark("Restarts were permitted without the evidence of " + gate.ID + ": " + gate.Reason)
	}
}

// accepts reports whether a check's findings are accepted today.
func (s *session) accepts(c report.Check) bool {
	return (&report.Report{Ended: time.Now(), Accepted: s.accepted}).Accepts(c)
}
