package podspec

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// status returns the exit code of `vault status`, and the parts of its output that probes look for.
func (state vaultState) status(args []string) (exit int, out *string) {
	asJSON := slices.ContainsFunc(args, func(a string) bool {
		return strings.Contains(a, "format") && strings.HasSuffix(a, "json") || a == "json"
	})
	const unsealedJSON = "{\n  \"initialized\": true,\n  \"sealed\": false,\n  \"ha_enabled\": true,\n"
	const unsealedTable = "Initialized             true\nSealed                  false\nHA Enabled              true\n"
	switch {
	case state == sealedVault && asJSON:
		return 2, new("{\n  \"initialized\": true,\n  \"sealed\": true,\n}\n")
	case state == sealedVault:
		return 2, new("Initialized             true\nSealed                  true\n")
	case state == standbyVault && asJSON:
		return 0, new(unsealedJSON + "  \"active_time\": \"0001-01-01T00:00:00Z\",\n}\n")
	case state == standbyVault:
		return 0, new(unsealedTable + "HA Mode                 standby\nActive Node Address     https://vault:8200\n")
	case asJSON:
		return 0, new(unsealedJSON + "  \"is_self\": true,\n  \"active_time\": \"2026-01-01T00:00:00Z\",\n}\n")
	}
	return 0, new(unsealedTable + "HA Mode                 active\nActive Since            2026-01-01T00:00:00Z\n")
}

// body returns the fields of a response that probes look for.
func (state vaultState) body(requested string) string {
	if state != sealedVault && strings.HasPrefix(requested, "sys/leader") {
		return fmt.Sprintf(`{"ha_enabled":true,"is_self":%t}`+"\n", state == activeVault)
	}
	return fmt.Sprintf(`{"initialized":true,"sealed":%t,"standby":%t}`+"\n", state == sealedVault, state != activeVault)
}

// responds reports whether a request for a path succeeds. known is false if that cannot be determined.
func (state vaultState) responds(at string) (succeeds, known bool) {
	why, known := succeedsWhileSealed(at)
	if state == sealedVault || !known {
		return why != "", known
	}
	folder, rawQuery, _ := strings.Cut("/"+strings.TrimLeft(at, "/"), "?")
	if folder != healthPath {
		return true, true
	}
	query, _ := url.ParseQuery(rawQuery) // Vault also uses the parameters that it can parse
	status := cmp.Or(query.Get("activecode"), "200")
	if state == standbyVault {
		// Vault versions differ in how they read a value that is not a boolean.
		accepted, err := strconv.ParseBool(query.Get("standbyok"))
		if err != nil && query.Has("standbyok") {
			return false, false
		}
		if !accepted {
			status = cmp.Or(query.Get("standbycode"), "429")
		}
	}
	code, err := strconv.Atoi(status)
	return code >= 200 && code < 400, err == nil
}
