package conformance

import (
	"context"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

// MonitorResult ends a monitor and evaluates what has happened since its start. It returns the same errors as a [Body].
type MonitorResult func(ctx context.Context, r *Case) error

// RecorderFunc records the current state of the target, and then adds what it observes to r.Log in the background until
// ctx ends. secrets are the keys and tokens that the run knows.
type RecorderFunc func(ctx context.Context, r *Case, secrets []leak.Needle) MonitorResult

// Recorder extends a read-only check to evidence that exists only during a disruption, such as the log of a pod that is
// deleted. The run calls start before its first restart or fault, and adds the result to the check's at its end. A
// missing permission is reported, but does not change that result. Every run that disrupts Vault calls start, unless
// the profile excludes the check with "!".
func Recorder(check Check, start RecorderFunc) bool {
	registry.Monitors[check.ID] = start
	return true
}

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
