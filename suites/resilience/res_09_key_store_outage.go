package resilience

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// failureModeDuration is how long a restarted pod is watched in each failure mode.
	failureModeDuration = 16 * time.Second
	// restartTimeout is how long the replacement of a deleted pod may take to respond.
	restartTimeout = 90 * time.Second
	// sealPollInterval is how often the pod's seal status is read.
	sealPollInterval = 250 * time.Millisecond
	// recoverWithin is the default budget for unsealing after the key store recovers: 5 s for a pending call, 5 s of
	// back-off before the next attempt, and 1 s to unseal.
	recoverWithin = 11 * time.Second
	// quotaPerMinute is Secret Manager's lowest per-project quota, for calls other than payload reads. It applies to
	// all pods together.
	quotaPerMinute = 600
)

// outages are the key store's failure modes, which are injected in turn. The seed chooses the order, and so the mode
// that the key store recovers from.
var outages = []string{"deny", "unavailable", "quota", "deadline"}

var res09 = conformance.Check{
	ID: "RES-09", Area: area, Level: conformance.Must, Needs: conformance.NeedBootstrap,
	Title: "a restarted pod recovers from a key store outage",
	NotIn: conformance.ProfileAny | conformance.ProfileCluster,
	Assertion: "a pod that restarts during a key store outage stays sealed and not Ready, " +
		"retries at a bounded rate, and recovers within its retry interval plus 5 s after the outage ends",
	Source: "Secret Manager quotas",
	Observe: "seal status and readiness of a restarted standby, and the key store's access log, " +
		"while the key store denies access, is unavailable, is over quota and times out, in an order chosen by the seed. " +
		"With a Cloud KMS seal, the key is rotated, and then Cloud KMS fails instead",
	Timeout:  20 * time.Minute,
	Breaks:   "makes Secret Manager or Cloud KMS fail, and restarts a standby",
	Duration: 108 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Pods do not recover after a key store outage",
		Impact:  "Pods stay sealed although their unseal keys are readable again.",
		Fix:     "Make the unsealer retry indefinitely, at a bounded rate.",
	},
	Injections: conformance.Injections{Fixed: len(outages) + 1}, // and the restart
}

var _ = conformance.Assert(res09, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.CustodySwitch == nil {
		return r.Skip("this key store does not support fault injection")
	}
	if r.Target.SidecarContainer == "" {
		return r.Skip("the pods of StatefulSet %s have no bootstrap sidecar", r.Target.StatefulSet)
	}
	states, err := r.WaitHealthy(ctx, trial.HealthyTimeout)
	if err != nil {
		return r.Inconclusive("Vault was not healthy before the key store outage: %w", err)
	}
	pod, err := trial.Standby(r, states)
	if err != nil {
		return err
	}
	seal := sidecar.SealOf(r.Target, r.Traits)
	service, err := seal.PrepareOutage(ctx, r.CustodySwitch)
	if errors.Is(err, sidecar.ErrNoSwitch) {
		return r.Skip("%v", err)
	}
	conformance.Prepare(err)
	// All pods have the same identity, but only a sealed one reads the unseal keys.
	witnessed := r.Target.CustodyPrefix + "-" + target.ShareSecret
	if !seal.ReadsKeys() {
		witnessed = ""
		r.PassesAs("a restarted pod recovers from a key rotation and a Cloud KMS outage")
	}
	budget := cmp.Or(r.Budget, recoverWithin)
	inMode := func(n int, mode string) error {
		outage, err := trial.Inject(ctx, r, n, &fault.CustodyOutage{
			Switch: service, Fault: fault.CustodyFault{Mode: mode}, Principal: principal(&pod), Prefix: witnessed,
		})
		if err != nil {
			return err
		}
		defer outage.Report(ctx)
		if n == 1 {
			r.By("restarting standby %s", pod.Name)
			conformance.Prepare(restartStandby(ctx, r, pod.Name))
		}
		conformance.Prepare(outage.Witness(ctx))
		if n > 1 {
			retried := time.Since(outage.At())
			r.Measure(mode+"_asked_again_ms", float64(retried.Milliseconds()))
			g.Expect(retried).To(retryWithin(pod.Name, mode, budget))
		}
		r.By("watching the pod while the key store fails (%s)", mode)
		g.Expect(observeOutage(ctx, r, service, pod, mode, failureModeDuration)).To(staySealedWithinQuota())
		if n < len(outages) {
			outage.Over()
			return nil
		}
		r.By("restoring the key store")
		conformance.Prepare(outage.Undo(ctx))
		took, err := awaitUnseal(ctx, r, pod.Name, mode)
		if err != nil {
			return err
		}
		r.Measure(mode+"_unseal_ms", float64(took.Milliseconds()))
		g.Expect(took).To(unsealWithin(pod.Name, mode, budget))
		if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
			return fmt.Errorf("Vault is not healthy %s after the key store outage (%s) ended: %w", trial.HealthyTimeout, mode, err)
		}
		return nil
	}
	for n, i := range r.Rand.Perm(len(outages)) {
		if err := inMode(n+1, outages[i]); err != nil {
			return err
		}
	}
	return nil
})

// retryWithin limits how late the sidecar retried after the failure mode changed. If the key store had recovered
// instead, the pod would have stayed sealed until that retry.
func retryWithin(pod, mode string, budget time.Duration) types.GomegaMatcher {
	return conformance.Matcher(func(retried time.Duration) error {
		if retried <= budget {
			return nil
		}
		return fmt.Errorf("the sidecar of pod %s retried %s after the key store's failure mode changed to %s; want a retry within %s",
			pod, trial.Round(retried), mode, budget)
	})
}

// principal returns the sidecar's identity in the key store.
func principal(pod *corev1.Pod) string { return pod.Namespace + "/" + pod.Spec.ServiceAccountName }

// restartStandby deletes the pod and waits until Vault responds in its replacement.
func restartStandby(ctx context.Context, r *conformance.Case, pod string) error {
	defer trial.Disturb(r, "standby "+pod+" is restarted")()
	if err := trial.Apply(ctx, r, &fault.PodDelete{Env: r.Faults, Pod: pod}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	responds := func(l target.SealObservation) bool { return l.Err == nil }
	if _, err := sidecar.SealOf(r.Target, r.Traits).Watch(ctx, pod, sealPollInterval, responds); err != nil {
		return r.Inconclusive("Vault in the restarted pod %s did not respond within %s: %w", pod, restartTimeout, err)
	}
	return nil
}

// outageObservation records a pod's behavior during the key store outage.
type outageObservation struct {
	pod, mode string
	samples   []target.SealObservation
	// ready is true if the pod was ever Ready.
	ready bool
	calls int
	// pods is the number of pods that share the quota.
	pods int
	span time.Duration
}

// observeOutage watches the pod for the given time.
func observeOutage(
	ctx context.Context, r *conformance.Case, service fault.CustodySwitch, pod corev1.Pod, mode string, watch time.Duration,
) (outageObservation, error) {
	w := outageObservation{pod: pod.Name, mode: mode, pods: r.Target.Replicas}
	began := time.Now()
	var readErr error
	samples, err := sidecar.SealOf(r.Target, r.Traits).Watch(ctx, pod.Name, sealPollInterval, func(target.SealObservation) bool {
		now, err := r.Target.Client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			readErr = fmt.Errorf("reading pod %s/%s: %w", pod.Namespace, pod.Name, err)
		} else if target.PodReady(now) {
			w.ready = true
		}
		return time.Since(began) >= watch
	})
	if err := cmp.Or(err, readErr); err != nil {
		return w, err
	}
	w.samples = samples
	w.span = time.Since(began)
	calls, err := service.Calls(ctx, began)
	if err != nil {
		return w, err
	}
	w.count(calls, principal(&pod), &keys.Ring{Prefix: r.Target.CustodyPrefix})
	r.Measure(mode+"_calls_per_minute", w.rate())
	if w.responses() == 0 {
		return w, r.Inconclusive("cannot verify that pod %s stayed sealed: it never responded during the key store outage (%s)",
			pod.Name, mode)
	}
	return w, nil
}

// count attributes calls to the restarted pod. Every pod polls the claim with the same identity, so this pod made only
// its share of those calls.
func (w *outageObservation) count(calls []fault.CustodyCall, principal string, ring *keys.Ring) {
	polls := 0
	for _, c := range calls {
		switch {
		case c.Principal != principal:
		case c.Secret == ring.ClaimID():
			polls++
		default:
			w.calls++
		}
	}
	w.calls += polls / w.pods
}

// rate returns the key store calls per minute.
func (w outageObservation) rate() float64 { return float64(w.calls) / w.span.Minutes() }

func (w outageObservation) responses() (n int) {
	for _, l := range w.samples {
		if l.Err == nil {
			n++
		}
	}
	return n
}

// staySealedWithinQuota requires that the pod stayed sealed, not Ready and within its part of the quota.
func staySealedWithinQuota() types.GomegaMatcher {
	return conformance.Matcher(func(w outageObservation) error {
		for _, l := range w.samples {
			if l.Err == nil && !l.Sealed() {
				return fmt.Errorf("during the key store outage (%s), the restarted pod %s did not stay initialized and sealed: %s",
					w.mode, w.pod, l)
			}
		}
		if w.ready {
			return fmt.Errorf("during the key store outage (%s), the restarted pod %s was Ready although sealed", w.mode, w.pod)
		}
		share := float64(quotaPerMinute) / float64(w.pods)
		if w.rate() > share {
			return fmt.Errorf("during the key store outage (%s), the sidecar of pod %s made %d calls in %s (%.0f per minute); "+
				"want at most %.0f, because %d pods share a quota of %d",
				w.mode, w.pod, w.calls, trial.Round(w.span), w.rate(), share, w.pods, quotaPerMinute)
		}
		return nil
	})
}

// awaitUnseal measures how long the pod takes to unseal after the key store recovers.
func awaitUnseal(ctx context.Context, r *conformance.Case, pod, mode string) (time.Duration, error) {
	healed := time.Now()
	watched, cancel := context.WithTimeout(ctx, trial.HealthyTimeout)
	defer cancel()
	samples, err := r.Target.WatchSeal(watched, pod, sealPollInterval, target.SealObservation.Open)
	if err != nil && ctx.Err() != nil {
		return 0, r.ObservationError(err)
	}
	if err != nil {
		return 0, fmt.Errorf("pod %s is still sealed %s after the key store outage (%s) ended: %w", pod, trial.HealthyTimeout, mode, err)
	}
	return samples[len(samples)-1].At.Sub(healed), nil
}

func unsealWithin(pod, mode string, budget time.Duration) types.GomegaMatcher {
	return conformance.Matcher(func(took time.Duration) error {
		if took <= budget {
			return nil
		}
		return fmt.Errorf("pod %s was unsealed %s after the key store outage (%s) ended, budget %s", pod, trial.Round(took), mode, budget)
	})
}
