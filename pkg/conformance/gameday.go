package conformance

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
)

// GameDay selects faults by name, and the alerts that they must cause. RES-13 injects them instead of its random walk.
type GameDay struct {
	// Faults are names of [NamedFaults]. Each hits the active pod once, in this order.
	Faults []string
	// Hold is how long each of them lasts, unless it is instantaneous. Zero means 20 seconds.
	Hold time.Duration
	// ExpectAlerts must fire: ALERT during each of the faults, and FAULT=ALERT during that one. An alert of another
	// namespace than Vault's needs a label matcher, as in CheckoutErrors{namespace="shop"}.
	ExpectAlerts []string
}

// AlertsOf returns the alerts that a fault must cause.
func (g GameDay) AlertsOf(fault string) (names []string) {
	for _, entry := range g.ExpectAlerts {
		only, name, limited := alerts.CutFault(entry)
		if !limited || only == fault {
			names = append(names, name)
		}
	}
	return names
}

// NamedFault is a fault that a user can select.
type NamedFault struct {
	// Check is the ID of the check that otherwise injects it.
	Check string
	// Lasts means that it can be held.
	Lasts bool
}

// NamedFaults has the faults of a game day, by their kind in the report. Each one that lasts can be renewed.
var NamedFaults = map[string]NamedFault{
	"pod-delete": {"RES-01", false}, "process-kill": {"RES-02", false}, "node-drain": {"RES-03", false},
	"zone-partition": {"RES-05", true}, "zone-loss": {"RES-06", true}, "quorum-loss": {"RES-07", true},
	"all-pods-delete": {"RES-08", false}, "process-stop": {"RES-11", true},
	"stalled-disk": {"RES-17", true}, "slow-disk": {"RES-17", true}, "blocked-port": {"RES-17", true},
	"packet-loss": {"RES-17", true}, "starved-cpu": {"RES-17", true},
}
