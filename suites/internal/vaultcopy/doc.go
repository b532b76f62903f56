// Package vaultcopy restores a snapshot of a Vault into isolated copies, and tests them. The drill uses one copy of a
// backup. The gate's rehearsal uses one on the current version, which tests the rollback, and one on the new version.
// [Run] returns what the copies have shown, and [Result.AddTo] adds that to the caller's report as checks.
//
// A copy is three pods in their own namespace, or one with auto-unseal. It has the original's leases and database
// accounts, so with network access it would revoke live credentials. Its pods may therefore reach only each other, the
// stand-ins for other services and, with auto-unseal, the key service. Nothing is restored until probes from each pod
// confirm that.
//
// Package standalone builds the pods, isolation verifies their network, behavior has the requests that are compared, and
// cloudlogin gets credentials for a cloud's key service.
package vaultcopy
