// Package tls checks that traffic to and within Vault is always protected by verified TLS.
// Not intended for use outside vaultproof.
package tls

// area of all checks in this package.
const area = "tls"
