package bootstrap

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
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
	Assertion: "if unseal keys are missing from the key store, Vault is not reinitialized, the pod is not Ready, and a log message names the missing secrets",
	Source:    "bank-vaults#352; hashicorp/vault#5795",
	Observe:   "disables unseal keys until too few remain, restarts a standby, and reads its seal status, readiness and sidecar log; compares the cluster_id and the secret versions before and after",
	Timeout:   responseTimeout + lostFor + recoveryTimeout + trial.WholeTimeout + 2*time.Minute,
	Breaks:    "disables unseal keys in Secret Manager, and restarts a standby",
	Duration:  29 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Missing unseal keys are not reported",
		Impact:  "An operator may reinitialize Vault and lose its data.",
		Fix:     "Keep the pod not Ready, and log a message that names the missing secrets.",
	},
}

var _ = conformance.It(boot05, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	standbys, err := healthyStandbys(ctx, r)
	if err != nil {
		return err
	}
	pod, cluster := standbys[0].Pod.Name, standbys[0].ClusterID
	before, err := r.Target.CustodyVersions(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	loss, err := lossFor(ctx, r, pod)
	if err != nil {
		return err
	}
	lost, err := trial.Inject(ctx, r, 1, loss)
	if err != nil {
		return err
	}
	defer lost.Report(ctx)
	if err := lost.Witness(ctx); err != nil {
		return err
	}
	if err := staysLost(ctx, r, pod, loss.Secrets); err != nil {
		return err
	}
	if err := lost.Undo(ctx); err != nil {
		return err
	}
	restored := time.Now()
	again, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	states, err := r.Target.WaitHealthy(again)
	if err != nil {
		return fmt.Errorf("%s after the unseal keys were readable again: %w", recoveryTimeout, err)
	}
	r.Measure("whole_again_ms", float64(time.Since(restored).Milliseconds()))
	if err := sameCluster(states, cluster); err != nil {
		return err
	}
	after, err := r.Target.CustodyVersions(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	return sameVersions(pod, before, after)
})

// lossFor returns a fault that disables enough unseal keys to prevent unsealing.
func lossFor(ctx context.Context, r *conformance.Case, pod string) (*fault.CustodyLoss, error) {
	store, can := r.Target.Custody.(fault.Versions)
	if !can {
		return nil, r.Skip("this key store cannot disable and re-enable secret versions")
	}
	names, err := r.Target.CustodySecrets(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	observations, err := r.Target.WatchSeal(ctx, pod, pollInterval, target.SealObservation.Open)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	status := observations[len(observations)-1].Status
	shares := slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, r.Target.CustodyPrefix+"-"+target.ShareSecret) })
	lost, err := pickKeysToDisable(shares, status.T, r.Rand)
	if err != nil {
		return nil, r.Skip("%v", err)
	}
	return &fault.CustodyLoss{Custody: store, Journal: r.Faults.Journal, Secrets: lost}, nil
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

// staysLost restarts the pod and verifies that it stays sealed, is not Ready, and logs the missing secrets.
func staysLost(ctx context.Context, r *conformance.Case, pod string, lost []string) error {
	if err := replacePod(ctx, r, pod); err != nil {
		return err
	}
	observations, err := stay(ctx, r, pod, lostFor)
	if err != nil {
		return err
	}
	if err := conclude(r, staysSealed(pod, observations)); err != nil {
		return err
	}
	isReady, err := ready(ctx, r.Target, pod)
	if err != nil {
		return r.ObservationError(err)
	}
	if isReady {
		return fmt.Errorf("pod %s is Ready although Vault is sealed because unseal keys are missing, want Ready=false", pod)
	}
	log, err := containerLog(ctx, r.Target, pod, r.Target.SidecarContainer, time.Time{})
	if err != nil {
		return r.ObservationError(err)
	}
	return namesAll(pod, log, lost)
}

// namesAll verifies that a single log message names every missing secret.
func namesAll(pod, log string, lost []string) error {
	if hasLineWith(log, lost...) {
		return nil
	}
	var unnamed []string
	for _, name := range lost {
		if !hasLineWith(log, name) {
			unnamed = append(unnamed, name)
		}
	}
	if len(unnamed) == 0 {
		return fmt.Errorf("no single message of the sidecar in pod %s names all missing secrets (%s), so an operator cannot see what to restore", pod, strings.Join(lost, ", "))
	}
	return fmt.Errorf("the sidecar log of pod %s does not name the missing secret %s, want a message that lists the missing secrets", pod, strings.Join(unnamed, ", "))
}

// sameCluster verifies that every pod still reports the earlier cluster_id.
func sameCluster(states []target.PodState, before string) error {
	for _, s := range states {
		if s.ClusterID != before {
			return fmt.Errorf("pod %s reports cluster_id %s, previously %s: Vault was initialized again (bank-vaults#352)", s.Pod.Name, s.ClusterID, before)
		}
	}
	return nil
}
