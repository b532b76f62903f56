package conformance

import (
	"context"
)

// ClientGuard records which clients of Vault work before a check restarts or breaks it. It returns nil if there is
// nothing to verify. Otherwise, the runner calls verify after the check and its cleanup, and fails the check if verify
// returns an error. passed is false if the check has failed or was inconclusive.
type ClientGuard func(ctx context.Context, r *Case) (verify func(ctx context.Context, passed bool) error)

// GuardClients registers a guard for every check that restarts or breaks Vault. Call it from a package-level variable:
// var _ = GuardClients(…).
func GuardClients(guard ClientGuard) bool {
	registry.ClientGuards = append(registry.ClientGuards, guard)
	return true
}
