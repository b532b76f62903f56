// Package ops checks what Vault operators depend on, such as logs, audit devices and alerts.
// Not intended for use outside vaultproof.
package ops

// area is the area of all checks in this package.
const area = "ops"
