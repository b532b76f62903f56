// Package vaultcopy tests an upgrade, a rollback or a restore on copies of a Vault, for the commands
// `vaultproof upgrade rehearse` and `vaultproof drill`.
//
// A copy is three pods in their own namespace, into which a snapshot is restored. It has the original's leases and
// database accounts, so with network access it would revoke live credentials. Its pods may therefore reach only each
// other and, with auto-unseal, the key service. Nothing is restored until probes from each pod confirm that.
package vaultcopy
