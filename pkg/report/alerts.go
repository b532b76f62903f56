package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Alerts is what the owner's Prometheus reported during a fault.
type Alerts struct {
	// Fired are the alerts that became pending and then fired during the fault.
	Fired []Alert `json:"fired,omitempty"`
	// Earlier are the alerts that were already pending or firing at the injection. They prove nothing.
	Earlier []Alert `json:"earlier,omitempty"`
	// Incomplete is the reason why alerts may be missing.
	Incomplete string `json:"incomplete,omitempty"`
}

// Alert is one alert of Prometheus.
type Alert struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels,omitempty"`
	// AfterMS is the time from the injection until the alert fired.
	AfterMS float64 `json:"afterMs,omitempty"`
	// Resolved means that the alert ended before the run did.
	Resolved bool `json:"resolved"`
}

// String returns the alert in the notation of PromQL.
func (a Alert) String() string {
	pairs := textsOf(slices.Sorted(maps.Keys(a.Labels)), func(name string) string {
		return fmt.Sprintf("%s=%q", name, a.Labels[name])
	})
	return strings.TrimSuffix(a.Name+"{"+strings.Join(pairs, ", ")+"}", "{}")
}

// Lines describes each alert that fired. It returns nil for a fault without a Prometheus.
func (a *Alerts) Lines() (lines []string) {
	if a == nil {
		return nil
	}
	for _, alert := range a.Fired {
		line := fmt.Sprintf("%s fired after %s", alert, span(alert.AfterMS))
		if alert.Resolved { // the run does not wait for that
			line += ", and resolved"
		}
		lines = append(lines, line)
	}
	if a.Incomplete != "" {
		lines = append(lines, "alerts may be missing: "+a.Incomplete)
	} else if len(lines) == 0 {
		lines = append(lines, "no new alert fired")
	}
	return textsOf(lines, bounded.Printable)
}

// AlertLines describes the alerts of every fault.
func (r *Report) AlertLines() (lines []string) {
	names := faultNamesIn(r.Faults)
	for _, f := range inTime(r.Faults) {
		for _, line := range f.Alerts.Lines() {
			lines = append(lines, names.Replace(f.ID)+": "+line)
		}
	}
	return lines
}
