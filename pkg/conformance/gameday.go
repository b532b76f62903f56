package conformance

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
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
type NamedFault = catalog.Fault

// NamedFaults has the faults of a game day, by their kind in the report. Each one that lasts can be renewed.
var NamedFaults = catalog.Selectable()
