package target

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
)

// seen holds the discovered facts about a Vault, and the reasons why others were not found, by name.
type seen struct{ facts, reasons map[string]string }

func (t *Target) recordFound(what, value string) {
	if t.seen.facts == nil {
		t.seen.facts = map[string]string{}
	}
	t.seen.facts[what] = value
}

func (t *Target) recordMissing(what, reason string) {
	if t.seen.reasons == nil {
		t.seen.reasons = map[string]string{}
	}
	t.seen.reasons[what] = reason
}

// Found returns what was discovered about this Vault, for the report.
func (t *Target) Found() map[string]string {
	facts := map[string]string{
		"namespace": t.Namespace, "statefulSet": t.StatefulSet, "deployment": t.Deployment, "pods": t.Selector.String(),
		"service of the active pod": t.ActiveService, "services for clients": strings.Join(t.ClientServices, ", "),
		"headless service": t.HeadlessService, "address": t.ServiceAddress(), "sidecar": t.SidecarContainer,
	}
	if !t.Plaintext && t.ActiveService != "" && t.ServerName != t.activeHost() {
		facts["server name"] = t.ServerName
	}
	if t.Custody != nil {
		facts["custody"] = "secrets " + t.CustodyPrefix + "-*"
	}
	maps.Copy(facts, t.seen.facts)
	maps.DeleteFunc(facts, func(_, value string) bool { return value == "" })
	return facts
}

// Unseen returns what was not discovered about this Vault, with the reasons. Checks that require those parts are
// skipped.
func (t *Target) Unseen() map[string]string {
	reasons := map[string]string{}
	maps.Copy(reasons, t.seen.reasons)
	if t.Custody == nil && t.CustodyReason != "" {
		reasons["custody"] = t.CustodyReason
	}
	if t.SidecarContainer == "" {
		reasons["sidecar"] = "the pods have no container named " + sidecarName
	}
	if t.HeadlessService == "" {
		reasons["headless service"] = "no headless Service selects the Vault pods"
	}
	return reasons
}

// logDiscovery names the target. The details are only logged with --verbose, because reports have them too.
func (t *Target) logDiscovery() {
	var facts, reasons []any
	for _, what := range slices.Sorted(maps.Keys(t.Found())) {
		facts = append(facts, slog.String(what, t.Found()[what]))
	}
	for _, what := range slices.Sorted(maps.Keys(t.Unseen())) {
		reasons = append(reasons, slog.String(what, t.Unseen()[what]))
	}
	slog.Info("found the Vault under test", "namespace", t.Namespace, "workload", t.Workload())
	slog.Debug("discovered its resources", slog.Group("found", facts...), slog.Group("unseen", reasons...))
}
