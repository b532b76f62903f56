package resilience

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Hold times for faults that must be undone: long enough for an election, but too short for Kubernetes to react.
const (
	minHold = 10 * time.Second
	maxHold = 20 * time.Second
)

// walkKinds are the faults of a walk. One that the cluster does not support is skipped when its step starts.
var walkKinds = kindsInWalk()

func kindsInWalk() (kinds []schedule.Kind) {
	for _, f := range catalog.All {
		k := schedule.Kind{Name: string(f.Name)}
		if f.Lasts {
			k.MinHold, k.MaxHold = minHold, maxHold
		}
		if f.InWalk {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// aimAtActive returns the aim of a check's fault, which expires after lifetime if it is not undone.
func aimAtActive(r *conformance.Case, states []target.PodState, active target.PodState, lifetime time.Duration) catalog.Aim {
	return catalog.Aim{
		Faults: r.Faults, Vault: r.Target, Selector: r.Target.Selector, Pods: states, Active: active,
		Victim: active, Lifetime: lifetime, Power: r.Power, Rand: r.Rand,
	}
}

// atActive returns the value of trial.Plan.Make for a fault of the active pod.
func atActive(
	r *conformance.Case, name catalog.Name, lifetime time.Duration,
) func(context.Context, []target.PodState, target.PodState) (fault.Fault, error) {
	return func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
		return name.Choose(ctx, aimAtActive(r, states, active, lifetime))
	}
}

// faultForStep creates the fault of a step, for the step's pod. It returns fault.ErrUnavailable if the target does not
// support the fault, so that the walk continues.
func faultForStep(ctx context.Context, r *conformance.Case, s schedule.Step, aim catalog.Aim) (fault.Fault, error) {
	i := slices.IndexFunc(aim.Pods, func(state target.PodState) bool { return state.Pod.Name == s.Target })
	if i < 0 {
		return nil, r.Inconclusive("pod %s no longer exists", s.Target)
	}
	aim.Victim = aim.Pods[i]
	name := catalog.Name(s.Kind)
	if !name.Exists() {
		return nil, r.Inconclusive("unknown fault kind %s", s.Kind)
	}
	f, err := name.Choose(ctx, aim)
	if err != nil && !errors.Is(err, fault.ErrUnavailable) {
		err = fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
	}
	return f, err
}
