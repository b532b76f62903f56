package report

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// faultActions describe what a kind of fault does to its target. An entry is optional: description has a default.
var faultActions = map[string]string{
	"all-pods-delete":      "killed all pods (%s)",
	"api-partition":        "disconnected %s from the API server",
	"audit-loss":           "made auditing fail in %s",
	"blocked-port":         "blocked the API port of %s",
	"crash-loop":           "caused a crash loop in %s",
	"custody-deadline":     "made requests time out in %s",
	"custody-deny":         "denied access to %s",
	"custody-loss":         "made %s unreadable",
	"custody-quota":        "exhausted the quota of %s",
	"custody-unavailable":  "made %s unavailable",
	"disk-full":            "filled the disks of %s",
	"held-seal":            "sealed %s",
	"key-service-failover": "disconnected the standbys and the restarted %s",
	"key-service-outage":   "disconnected %s",
	"label-tamper":         "set a wrong label on %s",
	"node-drain":           "drained node %s",
	"node-power-off":       "powered off node %s",
	"packet-loss":          "dropped packets to %s",
	"patch-denied":         "denied label changes to service account %s",
	"pod-delete":           "deleted pod %s",
	"pod-partition":        "partitioned %s",
	"process-kill":         "killed Vault in %s",
	"process-stop":         "froze Vault in %s",
	"quorum-loss":          "broke the quorum of %s",
	"slow-disk":            "slowed the disk of %s",
	"stalled-disk":         "stalled the disk of %s",
	"starved-cpu":          "starved the CPU of %s",
	"tenant-partition":     "disconnected %s",
	"zone-loss":            "took down %s",
	"zone-partition":       "partitioned %s",
}

// Fault describes a fault in the columns of [Painter.Line]: what was done, which pod took over, and how long clients
// waited.
func (p Painter) Fault(f Fault) string {
	line := fmt.Appendf(nil, "  → %-18s %s", f.Kind, f.description())
	if summary := f.diagnosis().Summary; summary != "" {
		line = append(line, ". "+summary...)
	}
	return p.Wrap(bounded.Printable(string(Redact(line))), textColumn)
}

func (f Fault) description() string {
	if !f.Witnessed() {
		return fmt.Sprintf("attempted %s of %s; nothing confirms that it took effect", f.Kind, f.Target)
	}
	text := strings.Replace(cmp.Or(faultActions[f.Kind], "injected "+f.Kind+" into %s"), "%s", f.Target, 1)
	switch {
	case f.Standby:
		text += " (standby)"
	case f.Active == f.Target:
		text += " (active)"
	}
	if f.Successor != "" {
		text += "; " + f.takeover()
	}
	switch {
	case f.LowerBound:
		text += "; clients were still waiting after " + span(f.OutageMS)
	case f.OutageMS > 0:
		text += "; clients waited " + span(f.OutageMS)
	case f.Active == "" || f.unjudged(): // the load may not have been running
		return text + "; no outage was recorded"
	default:
		return text + "; clients saw no outage"
	}
	text += budgetNote(f.BudgetMS, f.Limits)
	if f.unjudged() {
		text += ", unreliable timing"
	}
	return text
}

func (f Fault) takeover() string {
	switch f.Active {
	case f.Successor:
		return f.Successor + " became active again"
	case f.Target, "":
		return f.Successor + " took over"
	}
	return f.Successor + " took over from " + f.Active
}
