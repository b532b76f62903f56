package run

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// blockedBy returns why a result blocks a disruption, or nil if it passed or the user accepts the risk. An acceptance
// may have been written for a dangerous finding, so it does not cover a timeout that hides the finding.
func (g *gates) blockedBy(gate report.Check, harmless bool) error {
	acceptable := harmless || gate.Denied
	switch {
	case gate.Status == report.Passed && g.outsideRun:
		g.results.store(gate)
		return nil
	case gate.Status == report.Passed, gate.Inapplicable:
		return nil
	case gate.Denied && g.outsideRun: // the roles of a test may be narrower than those of a run
		g.warnOfDenied(gate)
		return nil
	case acceptable && g.results.accepts(gate) && gate.Status == report.Failed:
		g.results.storeGate(gate)
		return nil
	case acceptable && g.results.accepts(gate):
		g.results.remark("Restarts were permitted without the evidence of " + gate.ID + ", which is accepted: " + gate.Reason)
		return nil
	}
	g.results.storeGate(gate)
	if g.outsideRun {
		var hint string
		if harmless && len(g.library) > 0 && len(gate.Findings) > 0 {
			hint = fmt.Sprintf(". To accept it, add the check %s with the cause %s to the file of Options.Accepted", gate.ID, gate.Findings[0].Cause)
		}
		return fmt.Errorf("Vault might not recover (restart precondition %s %s): %s%s", gate.ID, gate.Status, g.results.describeGate(gate), hint)
	}
	reason := gate.ID + " failed, so " + g.notDisrupted() + ": fix that finding first"
	if gate.Status != report.Failed {
		reason = gate.ID + " could not verify that a restart is safe, so " + g.notDisrupted() + ": fix the cause that it reports"
	}
	if acceptable {
		reason += ", or accept it with --accepted"
	}
	if !slices.Contains(g.plan.required, gate.ID) { // the verdict lists only the findings of the profile
		reason += ". " + gate.ID + " reports: " + g.results.describeGate(gate)
	}
	return report.BlockedError{By: gate.ID, NotRun: true, Reason: reason}
}

func (g *gates) notDisrupted() string {
	if g.disrupted.Load() {
		return "this run performs no further restarts or faults"
	}
	return "nothing was restarted and no fault was injected"
}

// describeGate returns what a gate observed, followed by the fix of its first finding.
func (rs *results) describeGate(gate report.Check) string {
	results := []report.Check{gate}
	advise(results, conformance.Checks())
	text := strings.Join(slices.Compact(strings.Split(gate.Reason, "\n")), "; ")
	if findings := results[0].Findings; len(findings) > 0 && findings[0].Advice != nil && findings[0].Advice.Mend != "" {
		text += ". " + findings[0].Advice.Mend
	}
	return rs.secrets.printable(strings.TrimSuffix(text, "."))
}

// warnOfDenied reports once that a missing permission hides a gate, which must not stop the roles of earlier releases.
func (g *gates) warnOfDenied(gate report.Check) {
	if _, repeated := g.denied.LoadOrStore(gate.ID, true); !repeated {
		slog.Warn("disrupting Vault without the evidence of a restart precondition", "check", gate.ID, "reason", gate.Reason)
		g.results.remark("Restarts were permitted without the evidence of " + gate.ID + ": " + gate.Reason)
	}
}
