package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// pollInterval is the polling interval for a pod whose state should not change.
	pollInterval = 500 * time.Millisecond
	// fastPollInterval is the polling interval when a state change is being timed.
	fastPollInterval = 50 * time.Millisecond
	// responseTimeout is how long Vault may take to respond after a pod restart. It covers graceful termination and
	// the kubelet's backoff.
	responseTimeout = 90 * time.Second
	// maxLog is how much of a sidecar's log is read, in bytes.
	maxLog = 16 << 20
)

// requireSidecar skips the check if the Vault pods have no bootstrap sidecar.
func requireSidecar(g Gomega, r *conformance.Case) {
	g.Expect(r.Target.SidecarContainer).NotTo(BeEmpty(), r.Skip("the pods of StatefulSet %s have no bootstrap container", r.Target.StatefulSet))
}

// healthyStandbys waits until Vault is healthy and returns its standbys in seeded random order. Checks call it before
// they disrupt a standby.
func healthyStandbys(ctx context.Context, g Gomega, r *conformance.Case) []target.PodState {
	requireSidecar(g, r)
	states, err := r.WaitHealthy(ctx, trial.HealthyTimeout)
	if err != nil {
		conformance.Prepare(fmt.Errorf("Vault must be healthy before a pod is disrupted: %w", err))
	}
	standbys := slices.DeleteFunc(states, func(s target.PodState) bool { return s.IsSelf })
	g.Expect(standbys).NotTo(BeEmpty(), r.Skip("there is no standby to disrupt"))
	r.Rand.Shuffle(len(standbys), func(i, j int) { standbys[i], standbys[j] = standbys[j], standbys[i] })
	return standbys
}

// restartPod deletes a pod and waits until Vault in its replacement reports its seal status.
func restartPod(ctx context.Context, r *conformance.Case, pod string) error {
	defer trial.Disturb(r, "pod "+pod+" is restarted")()
	if err := trial.Apply(ctx, r, &fault.PodDelete{Env: r.Faults, Pod: pod}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	if _, err := r.Target.WatchSeal(ctx, pod, pollInterval, func(l target.SealObservation) bool { return l.Sealed() || l.Open() }); err != nil {
		return fmt.Errorf("Vault in the restarted pod %s did not respond within %s: %w", pod, responseTimeout, err)
	}
	return nil
}

// waitUnsealed polls a pod's seal status until it is initialized and unsealed.
func waitUnsealed(ctx context.Context, t *target.Target, pod string, interval, timeout time.Duration) ([]target.SealObservation, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return t.WatchSeal(ctx, pod, interval, target.SealObservation.Open)
}

// watchSealFor polls a pod's seal status for d.
func watchSealFor(ctx context.Context, r *conformance.Case, pod string, d time.Duration) ([]target.SealObservation, error) {
	end := time.Now().Add(d)
	ended := func(l target.SealObservation) bool { return !l.At.Before(end) }
	return sidecar.SealOf(r.Target, r.Traits).Watch(ctx, pod, pollInterval, ended)
}

// staySealed verifies that a pod was initialized and sealed in every observation. It reports errNoEvidence unless the
// pod responded to most requests.
func staySealed(pod string) OmegaMatcher {
	return conformance.Matcher(func(observations []target.SealObservation) error {
		failed := 0
		var last target.SealObservation
		for _, l := range observations {
			switch {
			case l.Err != nil:
				failed++
				last = l
			case !l.Status.Initialized:
				return fmt.Errorf("pod %s has lost its data: %s", pod, l)
			case !l.Status.Sealed:
				return fmt.Errorf("pod %s was unsealed: %s", pod, l)
			}
		}
		if 2*failed >= len(observations) {
			return fmt.Errorf("%w: pod %s responded to %d of %d seal status requests; last failure: %s", errNoEvidence, pod, len(observations)-failed, len(observations), last)
		}
		return nil
	})
}

// ready reports whether the pod is currently Ready.
func ready(ctx context.Context, t *target.Target, pod string) (bool, error) {
	now, err := t.Client.CoreV1().Pods(t.Namespace).Get(ctx, pod, metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("reading pod %s/%s: %w", t.Namespace, pod, err)
	}
	return target.PodReady(now), nil
}

// containerLog reads a container's current log, starting at since unless that is zero.
func containerLog(ctx context.Context, t *target.Target, pod, container string, since time.Time) (string, error) {
	options := &corev1.PodLogOptions{Container: container}
	if !since.IsZero() {
		options.SinceTime = &metav1.Time{Time: since}
	}
	return kube.ReadLog(ctx, t.Client, t.Namespace, pod, options, maxLog)
}

// hasLineWith reports whether one line of the log contains all the words, ignoring case.
func hasLineWith(log string, words ...string) bool {
	for line := range strings.Lines(strings.ToLower(log)) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, strings.ToLower(w)) }) {
			return true
		}
	}
	return false
}
