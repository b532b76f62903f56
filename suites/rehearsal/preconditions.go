package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// checkPreconditions returns the pod states if Vault can safely lose a standby. It changes nothing, and its error is
// the check's result.
func checkPreconditions(ctx context.Context, r *conformance.Case) ([]target.PodState, error) {
	_, unsealErr := r.Target.Unsealer(ctx)
	if errors.Is(unsealErr, target.ErrNoUnsealer) {
		return nil, r.Skip("a restart could leave Vault sealed: %v", unsealErr)
	}
	states, err := waitHealthy(ctx, r)
	if err != nil {
		return nil, err
	}
	if unsealErr != nil { // the pod that was queried may have been starting
		if _, err := r.Target.Unsealer(ctx); err != nil {
			return nil, r.Inconclusive("a restart could leave Vault sealed: %w", err)
		}
	}
	if len(standbysOf(states)) == 0 {
		return nil, r.Skip("Vault has no standby")
	}
	if err := standby.Connected(ctx, r.Target, states); err != nil {
		if _, ok := errors.AsType[*standby.Lost](err); ok {
			return nil, fmt.Errorf("%w; no pod was restarted", err)
		}
		return nil, r.ObservationError(err)
	}
	return states, canSpare(ctx, r, states)
}

// waitHealthy waits until Vault is healthy. A crash-looping pod is a failure, because waiting does not help.
func waitHealthy(ctx context.Context, r *conformance.Case) ([]target.PodState, error) {
	crashing := standby.Crashing(ctx, r.Target)
	if crashing == nil {
		states, err := r.WaitHealthy(ctx, trial.HealthyTimeout)
		if err == nil {
			return states, nil
		}
		crashing = standby.Crashing(ctx, r.Target)
		if crashing == nil {
			return nil, r.Inconclusive("cannot restart a pod because Vault is not healthy: %w", err)
		}
	}
	return nil, fmt.Errorf("%w; no pod was restarted", crashing)
}

// standbysOf returns the pods that are not active, last pod first, as in a rolling update.
func standbysOf(states []target.PodState) []target.PodState {
	standbys := slices.DeleteFunc(slices.Clone(states), func(s target.PodState) bool { return s.IsSelf })
	slices.Reverse(standbys)
	return standbys
}

// canSpare verifies that raft keeps quorum without one of the pods.
func canSpare(ctx context.Context, r *conformance.Case, states []target.PodState) error {
	traits, err := r.Target.Traits(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if !traits.Raft() {
		return nil // with other storage, quorum does not depend on the Vault pods
	}
	pods := target.PodNames(states)
	_, err = standby.AwaitVotes(ctx, r, func(now []target.RaftServer) error { return majorityWithout(now, pods) })
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Inconclusive("a restart could cause a loss of Raft quorum, and the list of voters cannot be read: %w", err)
	}
	return err
}

// majorityWithout checks that raft has a majority while one of the pods is down.
func majorityWithout(servers []target.RaftServer, pods []string) error {
	voters, named := 0, 0
	for _, s := range target.Voters(servers) {
		voters++
		if slices.Contains(pods, s.ID) {
			named++
		}
	}
	here := named
	if named == 0 { // the raft node IDs are not the pod names
		here = min(voters, len(pods))
	}
	majority := voters/2 + 1
	if here-1 >= majority {
		return nil
	}
	return fmt.Errorf("the Raft cluster has %d voters, of which %d are existing pods, and needs %d for quorum: the next restart of a pod or its node would cause an outage, so no pod was restarted; remove dead servers (vault operator raft remove-peer) or run at least three pods",
		voters, here, majority)
}
