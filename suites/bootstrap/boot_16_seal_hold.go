package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// heldFor is how long a held pod is observed: fifty times the sidecar's interval between unseal attempts.
	heldFor = 15 * time.Second
	// releasedBudget is how long the sidecar may take to unseal Vault after the hold is removed.
	releasedBudget = 5 * time.Second
)

var boot16 = conformance.Check{
	ID: "BOOT-16", Area: area, Level: conformance.Should, Needs: conformance.NeedBootstrap,
	Title:     "a deliberately sealed pod stays sealed during a hold",
	Assertion: "a pod that is deliberately sealed and has a hold stays sealed, and the sidecar logs the reason, until the hold is removed",
	Source:    "kelseyhightower/vault-init PR#7",
	Observe:   "calls sys/seal on the active pod (standbys do not accept it) with the annotation " + fault.HoldAnnotation + " set, and reads its sys/seal-status and sidecar log; then removes the annotation",
	Timeout:   heldFor + 3*trial.HealthyTimeout,
	Untimed:   conformance.HeldPod,
	Breaks:    "seals the active pod",
	Duration:  28 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "A deliberately sealed Vault is unsealed automatically",
		Impact:  "Operators cannot keep Vault sealed during an incident.",
		Fix:     "Make the unsealer honor a hold on the pod.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

var _ = conformance.Assert(boot16, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	healthyStandbys(ctx, g, r) // a standby must be able to take over
	active := conformance.Observe(r.Target.Active(ctx)).Pod
	pod := active.Name
	budget := releasedBudget + sidecar.SealOf(r.Target, r.Traits).Reopening(ctx, active.Spec.NodeName)

	r.By("sealing the active pod %s with a hold", pod)
	held := &fault.HeldSeal{Env: r.Faults, Pod: pod, Seal: func(ctx context.Context) error { return sealActive(ctx, r.Target) }}
	seal, err := trial.Inject(ctx, r, 1, held)
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Skip("no available credentials are allowed to seal Vault: %v", err)
	}
	conformance.Prepare(err)
	defer seal.Report(ctx)
	conformance.Prepare(seal.Witness(ctx))

	r.By("verifying that it stays sealed and that the sidecar logs why")
	observations := conformance.Observe(watchSealFor(ctx, r, pod, heldFor))
	if err := r.Intercept(ctx, func(g Gomega) { g.Expect(observations).To(staySealed(pod)) }); err != nil {
		return r.Proven(fmt.Errorf("while the annotation %s was set: %w", fault.HoldAnnotation, err))
	}
	g.Expect(containerLog(ctx, r.Target, pod, r.Target.SidecarContainer, seal.At())).To(reportHold(pod))

	r.By("removing the hold")
	conformance.Prepare(seal.Undo(ctx))
	released := time.Now()
	if observations, err = waitUnsealed(ctx, r.Target, pod, fastPollInterval, trial.HealthyTimeout); err != nil {
		return fmt.Errorf("pod %s is still sealed %s after its hold was removed: %w", pod, trial.HealthyTimeout, err)
	}
	took := observations[len(observations)-1].At.Sub(released)
	r.Measure("unseal_ms", float64(took.Milliseconds()))
	g.Expect(took).To(beWithinReleaseBudget(pod, budget))
	return waitHealthyAfterHold(ctx, r, pod)
})

// sealActive seals the active pod with a privileged token, as an operator would. The token is then revoked on the new
// active pod.
func sealActive(ctx context.Context, t *target.Target) error {
	return t.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
		if err := root.Sys().SealWithContext(ctx); err != nil {
			return fmt.Errorf("sealing the active pod with sys/seal: %w", err)
		}
		return nil
	})
}

// reportHold verifies that the log reports the hold and names its annotation.
func reportHold(pod string) OmegaMatcher {
	return conformance.Matcher(func(log string) error {
		if hasLineWith(log, "held", fault.HoldAnnotation) {
			return nil
		}
		return fmt.Errorf("the sidecar in pod %s leaves Vault sealed, but does not log that the pod is held and that removing the annotation %s releases it", pod, fault.HoldAnnotation)
	})
}

func beWithinReleaseBudget(pod string, budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(took time.Duration) error {
		if took <= budget {
			return nil
		}
		return fmt.Errorf("pod %s was unsealed %s after its hold was removed, budget %s", pod, trial.Round(took), budget)
	})
}
