package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// uninitializedWindow is how long Vault is observed while the key store denies writes.
	uninitializedWindow = 20 * time.Second
	// firstStart limits the first start after the key store recovers. It covers the sidecar's retry interval,
	// sys/init, and writing and reading back each key.
	firstStart = time.Minute
)

var boot02 = conformance.Check{
	ID: "BOOT-02", Area: area, Level: conformance.Must, Manner: conformance.OwnPods, Needs: conformance.NeedBootstrap,
	Assertion: "a test write to the key store is read back before sys/init, and Vault stays uninitialized while writes are denied",
	Source:    "bank-vaults internal/vault/operator_client.go:105, kvTester",
	Observe: "starts a test copy of a Vault pod with empty storage while the key store denies AddSecretVersion, and reads its sys/init and its sidecar log; " +
		"then allows writes and checks the order of its calls in the key store's log",
	Timeout:  twinStart + uninitializedWindow + firstStart + 2*time.Minute,
	Duration: 31 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault was initialized before the key store was known to work",
		Impact:  "A failure at that moment loses the unseal keys, and all data with them.",
		Fix:     "Write a test value to the key store and read it back before calling sys/init.",
	},
}

var _ = conformance.It(boot02, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if r.CustodySwitch == nil {
		return r.Skip("this key store cannot be configured to deny writes")
	}
	began := time.Now()
	outage := &fault.CustodyOutage{Switch: r.CustodySwitch, Prefix: twinPrefix(r) + "-",
		Fault: fault.CustodyFault{Mode: "deny", Method: addCall, Secret: twinPrefix(r) + "-*"}}
	denied, err := trial.Inject(ctx, r, 1, outage)
	if err != nil {
		return err
	}
	defer denied.Report(ctx)
	tw, err := startTwin(ctx, r, func(*corev1.PodSpec) {})
	if err != nil {
		return err
	}
	if err := denied.Witness(ctx); err != nil {
		return err
	}
	if err := tw.staysUninitialized(ctx, r); err != nil {
		return err
	}
	log, err := containerLog(ctx, r.Target, tw.pod.Name, r.Target.SidecarContainer, time.Time{})
	if err != nil {
		return r.ObservationError(err)
	}
	if !reportsKeyStoreError(log, tw.prefix) {
		return fmt.Errorf("the sidecar log does not report that the key store denies access to a secret %s-…, want a message that explains why Vault stays uninitialized", tw.prefix)
	}
	if err := denied.Undo(ctx); err != nil {
		return err
	}
	healed := time.Now()
	if err := tw.waitUnsealed(ctx); err != nil {
		return err
	}
	r.Measure("first_start_ms", float64(time.Since(healed).Milliseconds()))
	calls, err := r.CustodySwitch.Calls(ctx, began)
	if err != nil {
		return r.ObservationError(err)
	}
	return preflightBeforeKeys(calls, tw.prefix)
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

// staysUninitialized polls the twin's Vault for uninitializedWindow.
func (tw *twin) staysUninitialized(ctx context.Context, r *conformance.Case) error {
	client, closeClient, err := tw.target.Pod(ctx, tw.pod.Name)
	if err != nil {
		return r.ObservationError(err)
	}
	defer closeClient()
	return watchInit(ctx, r, tw.pod.Name, func(ctx context.Context) (bool, error) { return isInitialized(ctx, client) })
}

func isInitialized(ctx context.Context, client *api.Client) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return client.Sys().InitStatusWithContext(ctx)
}

// watchInit polls the initialization status for uninitializedWindow. Failed requests do not count as evidence.
func watchInit(ctx context.Context, r *conformance.Case, pod string, query func(context.Context) (bool, error)) error {
	watched, cancel := context.WithTimeout(ctx, uninitializedWindow)
	defer cancel()
	answers, silent := 0, errors.New("no request was sent")
	var broken error
	_ = wait.PollUntilContextCancel(watched, pollInterval, true, func(ctx context.Context) (bool, error) {
		is, err := query(ctx)
		switch {
		case err != nil:
			silent = err
		case is:
			broken = fmt.Errorf("Vault in pod %s is initialized although the key store denies every write, want initialized=false: its unseal keys cannot be stored", pod)
		default:
			answers++
		}
		return broken != nil, nil
	})
	switch {
	case broken != nil:
		return broken
	case ctx.Err() != nil:
		return r.ObservationError(fmt.Errorf("checking that pod %s stays uninitialized: %w", pod, context.Cause(ctx)))
	case answers < int(uninitializedWindow/pollInterval)/2:
		return r.Inconclusive("pod %s responded to sys/init only %d times in %s: %w", pod, answers, uninitializedWindow, silent)
	}
	return nil
}

// waitUnsealed waits until the twin's Vault is initialized and unsealed.
func (tw *twin) waitUnsealed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, firstStart)
	defer cancel()
	_, err := tw.target.WatchSeal(ctx, tw.pod.Name, pollInterval, target.SealObservation.Open)
	if err != nil {
		return fmt.Errorf("%s after the key store recovered, Vault in pod %s is not initialized and unsealed: %w", firstStart, tw.pod.Name, err)
	}
	return nil
}

// preflightBeforeKeys verifies that a test value under prefix was written and read back before the first key was
// written.
func preflightBeforeKeys(calls []fault.CustodyCall, prefix string) error {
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
}
