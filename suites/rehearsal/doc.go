// Package rehearsal verifies, with graceful operations and before any fault, what the faults assume: a restarted pod
// recovers, a pod without data replicates it from the others, and any pod can take over. This reveals problems that
// appear only at Vault's next start.
// Not intended for use outside vaultproof.
package rehearsal

// area of all checks in this package.
const area = "rehearsal"
