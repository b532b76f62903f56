package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// TraitsOf returns the traits of the Vault under test, as far as they can be detected.
func TraitsOf(ctx context.Context, r *conformance.Case) target.Traits {
	traits, err := r.Target.Traits(ctx)
	if err != nil {
		r.Note("cannot fully detect this Vault's configuration: %v", err)
	}
	return traits
}

// hasTraits reports whether any traits were detected. A Vault without detected traits is treated as a typical
// one.
func hasTraits(t target.Traits) bool { return t.Product != "" }

// LeadsToActive reports whether a Service routes only to the active pod.
func LeadsToActive(t target.Traits) bool { return !hasTraits(t) || t.ActiveRoute || t.ReadinessRoute }

// ActiveLabel returns the label that the active Service selects on, or "" if none exists.
func ActiveLabel(t target.Traits) string {
	switch {
	case !hasTraits(t):
		return target.ActiveLabel
	case t.ActiveRoute:
		return t.ActiveLabel
	default:
		return ""
	}
}

// ElectionTime returns how long to wait for an election that takes up to least with raft's
// performance_multiplier 1. Raft's timers scale with the multiplier, which is at most 10. With other
// storage, the lock of the lost pod must expire first.
func ElectionTime(t target.Traits, least time.Duration) time.Duration {
	return least + 4*time.Second*time.Duration(max(t.Multiplier(), 1)-1) + t.Lock().Life
}

// Setting describes the setting that slows down this Vault's elections, as a suffix for a message. It
// returns "" if none exists.
func Setting(t target.Traits) string {
	if lockTTL := t.Lock().Life; lockTTL > 0 {
		return fmt.Sprintf("; the HA lock is stored in %s, where a dead pod's lock lasts up to %s: raft would elect a new leader sooner",
			t.HAStorage, lockTTL)
	}
	m := t.PerformanceMultiplier
	if m <= 1 {
		return ""
	}
	return fmt.Sprintf("; raft's performance_multiplier is %d: with 1, which is recommended for production, "+
		"the other pods detect the loss of the active pod %d times as fast", m, m)
}

// slowRecoveryHint returns a message suffix with the known causes of this Vault's slow recovery.
func (r Result) slowRecoveryHint() string {
	text := Setting(r.Vault)
	if r.Vault.ReadinessRoute && r.routedLate() {
		return text + "; the Service switched late, because it follows the readiness probe: lower its periodSeconds and failureThreshold"
	}
	if hasTraits(r.Vault) && r.Vault.ActiveRoute && !r.Vault.Fence && r.routedLate() {
		if r.Phases.Routed == nil {
			return text + "; the Service never switched to only the new active pod: check its selector, " +
				"and that the pods can update their labels (hashicorp/vault#18117)"
		}
		text += "; the Service switched late, which is a limitation of Vault itself: the label of a pod that cannot update it " +
			"stays wrong (hashicorp/vault#18117), unless a sidecar such as vaultproof's corrects it"
	}
	return text
}

// maxRoutingDelay is how long the Service may take to follow an election if the labels are correct: one update per
// second, plus propagation.
const maxRoutingDelay = 2 * time.Second

// routedLate reports whether the Service switched to the new active pod long after its election, or never.
func (r Result) routedLate() bool {
	return r.Phases.Elected != nil && (r.Phases.Routed == nil || r.Routed().Sub(r.Elected()) > maxRoutingDelay)
}

// explained appends the known causes of a slow recovery to a trial's error.
func (r Result) explained(err error) error {
	if why := r.slowRecoveryHint(); err != nil && why != "" {
		return fmt.Errorf("%w%s", err, why)
	}
	return err
}

// StorageOf returns the name of Vault's storage backend, as written in its configuration.
func StorageOf(ctx context.Context, r *conformance.Case) (string, error) {
	if known := TraitsOf(ctx, r).Storage; known != "" {
		return known, nil
	}
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return "", err
	}
	errs := []error{errors.New("no pod reports its storage_type")}
	for _, p := range pods {
		seal, err := r.Target.SealStatus(ctx, p.Name)
		if err != nil {
			errs = append(errs, err)
		} else if seal.StorageType != "" {
			return seal.StorageType, nil
		}
	}
	return "", errors.Join(errs...)
}

// InRaft returns an error unless Vault uses raft storage. Call it before injecting a fault that assumes
// raft: with other storage, writes do not depend on a majority of the Vault pods, and a partitioned active
// pod legitimately keeps serving.
func InRaft(ctx context.Context, r *conformance.Case) error {
	storage, err := StorageOf(ctx, r)
	return inRaft(r, storage, err)
}

func inRaft(r *conformance.Case, storage string, err error) error {
	switch {
	case err != nil:
		return r.Inconclusive("no fault was injected, because it is unknown whether Vault uses raft storage: %w", err)
	case storage != "raft":
		return r.Skip("Vault's storage is %s, not raft: writes do not depend on a majority of its pods", storage)
	default:
		return nil
	}
}

// crashCheck is the check whose budget covers an election and the new leader's loading.
const crashCheck = "RES-02"

// FailoverTimeout returns how long to wait for a new active pod, in whole seconds: the [ElectionTime] for least, or
// longer if the budget of the check or of a crash allows for that. A large Vault loads for longer than any election.
func FailoverTimeout(r *conformance.Case, least time.Duration) time.Duration {
	return failoverTimeout(ElectionTime(r.Traits, least), max(r.Budget, r.BudgetOf(crashCheck)))
}

func failoverTimeout(election, budget time.Duration) time.Duration {
	return max(election, overtime(budget)).Round(time.Second)
}
