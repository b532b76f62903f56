package vaultclient

import "strconv"

// LogsRaw reports whether an audit device with these options writes keys and secrets in plaintext.
func LogsRaw(options map[string]string) bool {
	raw, _ := strconv.ParseBool(options["log_raw"]) // Vault has validated it
	return raw
}
