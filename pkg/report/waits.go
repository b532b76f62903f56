package report

import "strings"

// Wait names a measurement of the time that a check spent waiting.
type Wait string

const (
	// WaitForMachine is the time before faults in which the machine was overloaded.
	WaitForMachine Wait = "waited_for_machine_seconds"
	// WaitForVault is the time until Vault was healthy, before and after restarts and faults.
	WaitForVault Wait = "waited_for_vault_seconds"
)

// waitsOf describes how long the checks waited in total. It returns "" if they did not wait.
func waitsOf(checks []Check) string {
	var parts []string
	add := func(wait Wait, purpose string) {
		seconds := 0.0
		for _, c := range checks {
			seconds += c.Measurements[string(wait)]
		}
		if seconds > 0 {
			parts = append(parts, span(seconds*1000)+" "+purpose)
		}
	}
	add(WaitForVault, "for Vault to become healthy")
	add(WaitForMachine, "for an overloaded machine")
	return strings.Join(parts, ", ")
}
