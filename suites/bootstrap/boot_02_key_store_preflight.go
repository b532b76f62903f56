package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// uninitializedWindow is how long Vault is observed while the key store denies writes.
	uninitializedWindow = 20 * time.Second
	// firstStart limits the first start after the key store recovers. It covers the sidecar's retry interval,
	// sys/init, and writing and reading back each key.
	firstStart = time.Minute
)

var boot02 = conformance.Check{
	ID: "BOOT-02", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Needs: conformance.NeedBootstrap,
	Title:     "initialization waits for a writable key store",
	NotIn:     conformance.ProfileAny,
	Assertion: "a test write to the key store is read back before sys/init, and Vault stays uninitialized while writes are denied",
	Source:    "bank-vaults internal/vault/operator_client.go:105, kvTester",
	Observe: "starts a test copy of a Vault pod with empty storage while the key store denies AddSecretVersion, and reads its sys/init and its sidecar log; " +
		"then allows writes and checks the order of its calls in the key store's log",
	Timeout:  testPodStartTimeout + uninitializedWindow + firstStart + 2*time.Minute,
	Duration: 31 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault was initialized before the key store was known to work",
		Impact:  "A failure at that moment loses the unseal keys, and all data with them.",
		Fix:     "Write a test value to the key store and read it back before calling sys/init.",
	},
}

var _ = conformance.Assert(boot02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.CustodySwitch == nil {
		return r.Skip("this key store cannot be configured to deny writes")
	}
	r.By("starting a test pod while the key store denies its writes")
	began := time.Now()
	outage := conformance.Observe(trial.Inject(ctx, r, 1, &fault.CustodyOutage{Switch: r.CustodySwitch, Prefix: testPodPrefix(r) + "-",
		Fault: fault.CustodyFault{Mode: "deny", Method: addCall, Secret: testPodPrefix(r) + "-*"}}))
	defer outage.Report(ctx)
	tw := conformance.Observe(startTestPod(ctx, r, func(*corev1.PodSpec) {}))
	conformance.Prepare(outage.Witness(ctx))

	r.By("verifying that Vault stays uninitialized and that the sidecar logs why")
	client, closeClient, err := r.Target.Pod(ctx, tw.pod.Name)
	conformance.Prepare(err)
	defer closeClient()
	expectStaysUninitialized(ctx, g, r, tw.pod.Name, client.Sys().InitStatusWithContext)
	log := conformance.Observe(containerLog(ctx, r.Target, tw.pod.Name, r.Target.SidecarContainer, time.Time{}))
	g.Expect(reportsKeyStoreError(log, tw.prefix)).To(BeTrue(),
		conformance.Because("the sidecar log does not report that the key store denies access to a secret %s-…, want a message that explains why Vault stays uninitialized", tw.prefix))

	r.By("allowing writes and waiting for Vault to be unsealed")
	conformance.Prepare(outage.Undo(ctx))
	recovered := time.Now()
	if _, err := waitUnsealed(ctx, r.Target, tw.pod.Name, pollInterval, firstStart); err != nil {
		return fmt.Errorf("%s after the key store recovered, Vault in pod %s is not initialized and unsealed: %w", firstStart, tw.pod.Name, err)
	}
	r.Measure("first_start_ms", float64(time.Since(recovered).Milliseconds()))

	r.By("reading the order of calls in the key store's log")
	if !sidecar.SealOf(r.Target, r.Traits).ReadsKeys() { // such a Vault unseals itself before its keys are stored
		_, err = tw.helpers().WaitPod(ctx, tw.pod.Name, firstStart, func(pod *corev1.Pod) (bool, error) {
			return target.PodReady(pod), nil
		})
		if err != nil {
			return fmt.Errorf("pod %s is not Ready %s after its Vault unsealed itself: %w", tw.pod.Name, firstStart, err)
		}
	}
	g.Expect(r.CustodySwitch.Calls(ctx, began)).To(havePreflightBeforeKeys(tw.prefix))
	return nil
})

// reportsKeyStoreError reports whether a line of the sidecar's log names the key store and a secret with
// the prefix. Older sidecars call the key store "custody".
func reportsKeyStoreError(log, prefix string) bool {
	return hasLineWith(log, "key store", prefix+"-") || hasLineWith(log, "custody", prefix+"-")
}

// The two Secret Manager calls that make up the preflight test.
const (
	addCall    = "AddSecretVersion"
	accessCall = "AccessSecretVersion"
)

// expectStaysUninitialized polls sys/init for uninitializedWindow. Failed requests do not count as evidence.
func expectStaysUninitialized(ctx context.Context, g Gomega, r *conformance.Case, pod string, query func(context.Context) (bool, error)) {
	responses, lastErr := 0, errors.New("no request failed")
	g.Consistently(func() bool {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		initialized, err := query(ctx)
		if err != nil {
			lastErr = err
			return false
		}
		responses++
		return initialized
	}).Within(uninitializedWindow).ProbeEvery(pollInterval).Should(BeFalse(),
		conformance.Because("Vault in pod %s is initialized although the key store denies every write, want initialized=false: its unseal keys cannot be stored", pod))
	g.Expect(responses).To(BeNumerically(">=", int(uninitializedWindow/pollInterval)/2),
		r.Inconclusive("pod %s responded to sys/init only %d times in %s: %w", pod, responses, uninitializedWindow, lastErr))
}

// havePreflightBeforeKeys verifies that a test value under prefix was written and read back before the first key was
// written.
func havePreflightBeforeKeys(prefix string) OmegaMatcher {
	return conformance.Matcher(func(calls []fault.CustodyCall) error {
		written, proof := map[string]bool{}, ""
		for _, c := range calls {
			suffix, ours := strings.CutPrefix(c.Secret, prefix+"-")
			if !ours || c.Code != "OK" {
				continue
			}
			isKey := strings.HasPrefix(suffix, target.ShareSecret) || suffix == target.RootTokenSecret
			switch {
			case isKey && c.Method == addCall && proof == "":
				return fmt.Errorf("the key store's log shows that %s was written at %s, before any test value was written and read back: the key store was not tested before sys/init", c.Secret, trial.Clock(c.At))
			case isKey && c.Method == addCall:
				return nil
			case c.Method == addCall:
				written[c.Secret] = true
			case c.Method == accessCall && written[c.Secret]:
				proof = c.Secret
			}
		}
		return fmt.Errorf("the key store's log shows no unseal key written for %s although Vault is unsealed: its unseal keys are not in the key store", prefix)
	})
}
