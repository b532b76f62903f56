package resilience

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/alert"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// failureModeDuration is how long a restarted pod is watched in each failure mode.
	failureModeDuration = 16 * time.Second
	// sealedFor is how long the pod stays sealed at least. OPS-04 needs a pod that was sealed for the minute of its
	// alert and four scrapes, and otherwise spends that time on a fault of its own.
	sealedFor = time.Minute + 4*alert.Every + 3*time.Second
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
	Assertion: "a pod that restarts during a key store outage stays sealed and not Ready, retries at a bounded rate, and recovers within its retry interval plus 5 s after the outage ends",
	Source:    "Secret Manager quotas",
	Observe:   "seal status and readiness of a restarted standby, and the key store's access log, while the key store denies access, is unavailable, is over quota and times out, in an order chosen by the seed",
	Timeout:   20 * time.Minute,
	Breaks:    "makes Secret Manager fail, and restarts a standby",
	Duration:  108 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Pods do not recover after a key store outage",
		Impact:  "Pods stay sealed although their unseal keys are readable again.",
		Fix:     "Make the unsealer retry indefinitely, at a bounded rate.",
	},
}

var _ = conformance.It(res09, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if r.CustodySwitch == nil {
		return r.Skip("this key store does not support fault injection")
	}
	if r.Target.SidecarContainer == "" {
		return r.Skip("the pods of StatefulSet %s have no bootstrap sidecar", r.Target.StatefulSet)
	}
	states, err := trial.WaitHealthy(ctx, r.Target)
	if err != nil {
		return r.Inconclusive("Vault was not healthy before the key store outage: %w", err)
	}
	pod, err := trial.Standby(r, states)
	if err != nil {
		return err
	}
	s := &sealedStandby{pod: pod}
	for n, i := range r.Rand.Perm(len(outages)) {
		if err := s.runMode(ctx, r, n, outages[i]); err != nil {
			return err
		}
	}
	return nil
})

// sealedStandby is the pod that restarts during the outage.
type sealedStandby struct {
	pod       corev1.Pod
	restarted time.Time
}

// runMode evaluates the standby during the n-th failure mode, counting from 0. The pod is restarted during the first
// mode, and the key store recovers after the last.
func (s *sealedStandby) runMode(ctx context.Context, r *conformance.Case, n int, mode string) error {
	pod := s.pod
	down, err := trial.Inject(ctx, r, n+1, &fault.CustodyOutage{
		Switch: r.CustodySwitch, Fault: fault.CustodyFault{Mode: mode}, Principal: principal(&pod),
	})
	if err != nil {
		return err
	}
	defer down.Report(ctx)
	if n == 0 {
		if err := restartInto(ctx, r, pod.Name); err != nil {
			return err
		}
		s.restarted = time.Now()
	}
	if err := down.Witness(ctx); err != nil {
		return err
	}
	if asked := time.Since(down.At()); n > 0 {
		r.Measure(mode+"_asked_again_ms", float64(asked.Milliseconds()))
		if err := checkRetry(pod.Name, mode, asked, cmp.Or(r.Budget, recoverWithin)); err != nil {
			return err
		}
	}
	last, watch := n == len(outages)-1, failureModeDuration
	if last {
		watch = max(watch, sealedFor-time.Since(s.restarted))
	}
	if err := observeOutage(ctx, r, pod, mode, watch); err != nil {
		return err
	}
	if !last {
		down.Over()
		return nil
	}
	if err := down.Undo(ctx); err != nil {
		return err
	}
	return awaitUnseal(ctx, r, pod.Name, mode)
}

// checkRetry checks how soon the sidecar retried after the failure mode changed. If the key store had recovered
// instead, the pod would have stayed sealed until that retry.
func checkRetry(pod, mode string, asked, budget time.Duration) error {
	if asked <= budget {
		return nil
	}
	return fmt.Errorf("the sidecar of pod %s retried %s after the key store's failure mode changed to %s; want a retry within %s", pod, trial.Round(asked), mode, budget)
}

// principal returns the sidecar's identity in the key store.
func principal(pod *corev1.Pod) string { return pod.Namespace + "/" + pod.Spec.ServiceAccountName }

// restartInto deletes the pod and waits until Vault responds in its replacement.
func restartInto(ctx context.Context, r *conformance.Case, pod string) error {
	defer trial.Disturb(r, "standby "+pod+" is restarted")()
	deleted, err := (&fault.PodDelete{Env: r.Faults, Pod: pod}).Inject(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if _, err := trial.Witness(ctx, deleted); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	if _, err := r.Target.WatchSeal(ctx, pod, sealPollInterval, func(l target.SealObservation) bool { return l.Err == nil }); err != nil {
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

// observeOutage watches the pod for the given time and evaluates its behavior.
func observeOutage(ctx context.Context, r *conformance.Case, pod corev1.Pod, mode string, watch time.Duration) error {
	w := outageObservation{pod: pod.Name, mode: mode, pods: r.Target.Replicas}
	began := time.Now()
	var unread error
	samples, err := r.Target.WatchSeal(ctx, pod.Name, sealPollInterval, func(target.SealObservation) bool {
		now, err := r.Target.Client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			unread = fmt.Errorf("reading pod %s/%s: %w", pod.Namespace, pod.Name, err)
		} else if target.PodReady(now) {
			w.ready = true
		}
		return time.Since(began) >= watch
	})
	if err == nil {
		err = unread
	}
	if err != nil {
		return r.ObservationError(err)
	}
	w.samples, w.span = samples, time.Since(began)
	calls, err := r.CustodySwitch.Calls(ctx, began)
	if err != nil {
		return r.ObservationError(err)
	}
	for _, c := range calls {
		if c.Principal == principal(&pod) {
			w.calls++
		}
	}
	r.Measure(mode+"_calls_per_minute", w.rate())
	if w.answers() == 0 {
		return r.Inconclusive("cannot verify that pod %s stayed sealed: it never responded during the key store outage (%s)", pod.Name, mode)
	}
	return checkOutageBehavior(w)
}

// rate returns the key store calls per minute.
func (w outageObservation) rate() float64 { return float64(w.calls) / w.span.Minutes() }

func (w outageObservation) answers() (n int) {
	for _, l := range w.samples {
		if l.Err == nil {
			n++
		}
	}
	return n
}

// checkOutageBehavior checks that the pod stayed sealed, not Ready and within its part of the quota.
func checkOutageBehavior(w outageObservation) error {
	for _, l := range w.samples {
		if l.Err == nil && !l.Sealed() {
			return fmt.Errorf("during the key store outage (%s), the restarted pod %s did not stay initialized and sealed: %s", w.mode, w.pod, l)
		}
	}
	if w.ready {
		return fmt.Errorf("during the key store outage (%s), the restarted pod %s was Ready although sealed", w.mode, w.pod)
	}
	share := float64(quotaPerMinute) / float64(w.pods)
	if w.rate() > share {
		return fmt.Errorf("during the key store outage (%s), the sidecar of pod %s made %d calls in %s (%.0f per minute); want at most %.0f, because %d pods share a quota of %d",
			w.mode, w.pod, w.calls, trial.Round(w.span), w.rate(), share, w.pods, quotaPerMinute)
	}
	return nil
}

// awaitUnseal measures how long the pod takes to unseal after the key store recovers.
func awaitUnseal(ctx context.Context, r *conformance.Case, pod, mode string) error {
	healed := time.Now()
	watched, cancel := context.WithTimeout(ctx, trial.WholeTimeout)
	defer cancel()
	samples, err := r.Target.WatchSeal(watched, pod, sealPollInterval, target.SealObservation.Open)
	if err != nil && ctx.Err() != nil {
		return r.ObservationError(err)
	}
	if err != nil {
		return fmt.Errorf("pod %s is still sealed %s after the key store outage (%s) ended: %w", pod, trial.WholeTimeout, mode, err)
	}
	took := samples[len(samples)-1].At.Sub(healed)
	r.Measure(mode+"_unseal_ms", float64(took.Milliseconds()))
	if err := recovered(pod, mode, took, cmp.Or(r.Budget, recoverWithin)); err != nil {
		return err
	}
	if _, err := trial.WaitHealthy(ctx, r.Target); err != nil {
		return fmt.Errorf("Vault is not healthy %s after the key store outage (%s) ended: %w", trial.WholeTimeout, mode, err)
	}
	return nil
}

func recovered(pod, mode string, took, budget time.Duration) error {
	if took <= budget {
		return nil
	}
	return fmt.Errorf("pod %s was unsealed %s after the key store outage (%s) ended, budget %s", pod, trial.Round(took), mode, budget)
}
