package report

import "strings"

// RemovedChecks has the IDs of the checks that an earlier release had, each with the reason for its removal. Files that
// name them remain valid. Never reuse such an ID: an old acceptance or baseline would apply to the new check.
var RemovedChecks = map[string]string{
	"BOOT-03": "it crashed a test build of the sidecar, not your Vault, and is now part of vaultproof's own tests",
	"OPS-04":  "it tested the shipped alert rules, not your Prometheus; --expect-alerts tests your alerts",
	"TEN-10":  "it logged in to a separate Vault with a mock of Google, not to yours, and is now part of vaultproof's own tests",
}

// Removal states that a check was removed, and why. It returns "" for any other ID. Case does not matter.
func Removal(id string) string {
	id = strings.ToUpper(id)
	reason, removed := RemovedChecks[id]
	if !removed {
		return ""
	}
	return "check " + id + " was removed: " + reason
}
