package bootstrap

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// lostFor is how long a pod is observed while its unseal keys are missing. It is many times the retry interval
	// of a sidecar that is waiting for an administrator.
	lostFor = 10 * time.Second
	// recoveryTimeout is how long Vault may take to become healthy after the unseal keys are restored.
	recoveryTimeout = 30 * time.Second
)

var boot05 = conformance.Check{
	ID: "BOOT-05", Area: area, Level: conformance.Must, Needs: conformance.NeedBootstrap,
	Title:     "missing unseal keys cause no second initialization",
	NotIn:     conformance.ProfileAny,
	Assertion: "if unseal keys are missing from the key store, Vault is not reinitialized, the pod is not Ready, and a log message names the missing secrets",
	Source:    "bank-vaults#352; hashicorp/vault#5795",
	Observe: "disables unseal keys until too few remain, restarts a standby, and reads its seal status, readiness and sidecar log; compares the cluster_id and the secret versions before and after. " +
		"With a Cloud KMS seal, the standby must instead become healthy without the recovery keys",
	Timeout:  responseTimeout + lostFor + recoveryTimeout + trial.HealthyTimeout + 2*time.Minute,
	Untimed:  conformance.DisabledKeys,
	Breaks:   "disables unseal keys in Secret Manager, and restarts a standby",
	Duration: 29 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Missing unseal keys are not reported",
		Impact:  "An operator may reinitialize Vault and lose its data.",
		Fix:     "Keep the pod not Ready, and log a message that names the missing secrets.",
	},
	Injections: conformance.Injections{Fixed: 2},
}

var _ = conformance.Assert(boot05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	standby := healthyStandbys(ctx, g, r)[0]
	pod := standby.Pod.Name
	versions := conformance.Observe(r.Target.CustodyVersions(ctx))

	r.By("disabling unseal keys until too few remain")
	keys := unsealKeyLoss(ctx, g, r, pod)
	loss := conformance.Observe(trial.Inject(ctx, r, 1, keys))
	defer loss.Report(ctx)
	conformance.Prepare(loss.Witness(ctx))

	r.By("restarting the standby %s", pod)
	conformance.Prepare(restartPod(ctx, r, pod))

	if sidecar.SealOf(r.Target, r.Traits).ReadsKeys() {
		expectBlocked(ctx, g, r, pod, keys.Secrets)
	} else {
		r.By("verifying that it unseals itself without the recovery keys")
		r.PassesAs("a pod restarts without the recovery keys")
		if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
			return fmt.Errorf("pod %s did not recover from a restart while the recovery keys were disabled: %w", pod, err)
		}
	}

	r.By("enabling the unseal keys and waiting for Vault to be healthy")
	conformance.Prepare(loss.Undo(ctx))
	conformance.Prepare(keys.AwaitEnabled(ctx))
	restored := time.Now()
	recovery, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	states, err := r.Target.WaitHealthy(recovery)
	if err != nil {
		return fmt.Errorf("%s after the unseal keys were readable again: %w", recoveryTimeout, err)
	}
	r.Measure("whole_again_ms", float64(time.Since(restored).Milliseconds()))

	r.By("verifying that Vault was not reinitialized")
	g.Expect(states).To(haveClusterID(standby.ClusterID))
	g.Expect(r.Target.CustodyVersions(ctx)).To(haveSameVersions(pod, versions))
	return nil
})

// expectBlocked verifies the state of a pod that cannot be unsealed without the secrets.
func expectBlocked(ctx context.Context, g Gomega, r *conformance.Case, pod string, secrets []string) {
	r.By("verifying that it stays sealed, is not Ready, and logs the missing secrets")
	g.Expect(watchSealFor(ctx, r, pod, lostFor)).To(staySealed(pod))
	g.Expect(ready(ctx, r.Target, pod)).To(BeFalse(),
		conformance.Because("pod %s is Ready although Vault is sealed because unseal keys are missing, want Ready=false", pod))
	g.Expect(containerLog(ctx, r.Target, pod, r.Target.SidecarContainer, time.Time{})).To(nameMissingSecrets(pod, secrets))
}

// unsealKeyLoss returns a fault that disables enough unseal keys to prevent unsealing.
func unsealKeyLoss(ctx context.Context, g Gomega, r *conformance.Case, pod string) *fault.CustodyLoss {
	store, ok := r.Target.Custody.(fault.Versions)
	g.Expect(ok).To(BeTrue(), r.Skip("this key store cannot disable and re-enable secret versions"))
	names := conformance.Observe(r.Target.CustodySecrets(ctx))
	observations := conformance.Observe(r.Target.WatchSeal(ctx, pod, pollInterval, target.SealObservation.Open))
	shares := slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, r.Target.CustodyPrefix+"-"+target.ShareSecret) })
	lost, err := pickKeysToDisable(shares, observations[len(observations)-1].Status.T, r.Rand)
	g.Expect(err).NotTo(HaveOccurred(), r.Skip("%v", err))
	return &fault.CustodyLoss{Custody: store, Journal: r.Faults.Journal, Secrets: lost}
}

// pickKeysToDisable randomly selects the fewest unseal keys whose loss leaves fewer than threshold.
func pickKeysToDisable(shares []string, threshold int, random *rand.Rand) ([]string, error) {
	if threshold < 1 || len(shares) < threshold {
		return nil, fmt.Errorf("the key store has %d unseal keys for a threshold of %d: they cannot unseal Vault", len(shares), threshold)
	}
	shares = slices.Clone(shares)
	random.Shuffle(len(shares), func(i, j int) { shares[i], shares[j] = shares[j], shares[i] })
	lost := shares[:len(shares)-threshold+1]
	slices.Sort(lost)
	return lost, nil
}

// nameMissingSecrets verifies that a single log message names every missing secret.
func nameMissingSecrets(pod string, lost []string) OmegaMatcher {
	return conformance.Matcher(func(log string) error {
		if hasLineWith(log, lost...) {
			return nil
		}
		unnamed := slices.DeleteFunc(slices.Clone(lost), func(name string) bool { return hasLineWith(log, name) })
		if len(unnamed) == 0 {
			return fmt.Errorf("no single message of the sidecar in pod %s names all missing secrets (%s), so an operator cannot see what to restore", pod, strings.Join(lost, ", "))
		}
		return fmt.Errorf("the sidecar log of pod %s does not name the missing secret %s, want a message that lists the missing secrets", pod, strings.Join(unnamed, ", "))
	})
}

// haveClusterID verifies that every pod still reports the earlier cluster_id.
func haveClusterID(before string) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		for _, s := range states {
			if s.ClusterID != before {
				return fmt.Errorf("pod %s reports cluster_id %s, previously %s: Vault was initialized again (bank-vaults#352)", s.Pod.Name, s.ClusterID, before)
			}
		}
		return nil
	})
}
