package isolation

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// sealedWithin is how long a restarted standby may take to start its containers.
	sealedWithin = 60 * time.Second
	// budgetWithin is how long a PodDisruptionBudget's status may take to reflect a change in readiness.
	budgetWithin = 20 * time.Second
	// readyWithin is how long an unsealed pod may take to become Ready again. Raft backs off for up to ten seconds
	// before it contacts a peer that was down.
	readyWithin = 30 * time.Second
	// pollInterval is short enough to set a hold on a replacement pod before its containers start.
	pollInterval = 50 * time.Millisecond
)

// tryEvictions runs dry-run evictions while Vault is healthy, and while one standby is restarted and kept sealed.
// most is the number of concurrent disruptions that the budget allows. Vault is healthy again on success.
func tryEvictions(ctx context.Context, r *conformance.Case, budget string, most int) ([]eviction, error) {
	standbys, err := healthyStandbys(ctx, r.Target)
	if err != nil {
		return nil, fmt.Errorf("Vault must be healthy before a pod is restarted: %w", err)
	}
	if len(standbys) < 2 {
		return nil, fmt.Errorf("found %d standbys, but the check requires two: one to seal and one that stays healthy", len(standbys))
	}
	r.Rand.Shuffle(len(standbys), func(i, j int) { standbys[i], standbys[j] = standbys[j], standbys[i] })
	victim, other := standbys[0].Pod, standbys[1].Pod
	ev := evictor{client: r.Target.Client, namespace: r.Target.Namespace, run: r.ID}
	healthy, err := ev.dryRunInTime(ctx, &victim, undisturbed)
	if err != nil {
		return nil, err
	}
	if r.Faults != nil {
		ev.journal = r.Faults.Journal
	}
	r.DeferCleanup(func(ctx context.Context) error { return ev.release(ctx, victim.Name) })
	defer trial.Disturb(r, "standby "+victim.Name+" is restarted and temporarily kept sealed")()
	closed, err := ev.restartSealed(ctx, &victim)
	if err != nil {
		return nil, err
	}
	if err := waitSealed(ctx, r.Target, closed.Name); err != nil {
		return nil, err
	}
	if err := ev.awaitCounted(ctx, budget, most); err != nil {
		return nil, err
	}
	unhealthy, err := ev.dryRun(ctx, closed, sealed)
	if err != nil {
		return nil, err
	}
	second, err := ev.dryRunWhileReady(ctx, &other, beside)
	if err != nil {
		return nil, err
	}
	// The results are valid only if the pod stayed unready throughout.
	if err := ev.stillSealed(ctx, closed); err != nil {
		return nil, err
	}
	if err := ev.release(ctx, victim.Name); err != nil {
		return nil, err
	}
	if _, err := healthyStandbys(ctx, r.Target); err != nil {
		return nil, fmt.Errorf("Vault did not become healthy after the hold on pod %s was removed: %w", victim.Name, err)
	}
	return []eviction{healthy, unhealthy, second}, nil
}

// healthyStandbys waits until Vault is healthy and returns its standbys.
func healthyStandbys(ctx context.Context, t *target.Target) ([]target.PodState, error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	states, err := t.WaitHealthy(ctx)
	if err != nil {
		return nil, err
	}
	var standbys []target.PodState
	for _, s := range states {
		if !s.IsSelf {
			standbys = append(standbys, s)
		}
	}
	return standbys, nil
}

// waitSealed waits until Vault in a pod reports that it is sealed.
func waitSealed(ctx context.Context, t *target.Target, pod string) error {
	ctx, cancel := context.WithTimeout(ctx, sealedWithin)
	defer cancel()
	if _, err := t.WatchSeal(ctx, pod, 500*time.Millisecond, target.SealObservation.Sealed); err != nil {
		return fmt.Errorf("Vault in the held pod %s did not report that it is sealed: %w", pod, err)
	}
	return nil
}

// evictor runs dry-run evictions, and restarts a pod so that it stays sealed.
type evictor struct {
	client         kubernetes.Interface
	namespace, run string
	journal        *fault.Journal // nil if the run has none
}

// dryRun requests a dry-run eviction of the pod with this UID.
func (e evictor) dryRun(ctx context.Context, pod *corev1.Pod, when string) (eviction, error) {
	refusal, err := kube.TryEviction(ctx, e.client, pod)
	return eviction{pod: pod.Name, when: when, refusal: refusal}, err
}

// dryRunInTime retries until the eviction is allowed, because the budget's status lags behind pods that become Ready.
func (e evictor) dryRunInTime(ctx context.Context, pod *corev1.Pod, when string) (eviction, error) {
	ctx, cancel := context.WithTimeout(ctx, budgetWithin)
	defer cancel()
	var observed eviction
	err := wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		now, err := e.dryRun(ctx, pod, when)
		if err == nil {
			observed = now
		}
		return observed.pod != "" && observed.refusal == "", err
	})
	if err != nil && observed.refusal == "" {
		return observed, err
	}
	return observed, nil // a persistent denial is a result, not an error
}

// dryRunWhileReady tests the eviction of a pod while it is Ready, because an unready pod can be evicted regardless of
// the budget. A pod that was recently Ready may no longer be: its probes can fail on a busy node, or ten seconds after
// its Vault was restarted.
func (e evictor) dryRunWhileReady(ctx context.Context, pod *corev1.Pod, when string) (observed eviction, err error) {
	pods := e.client.CoreV1().Pods(e.namespace)
	err = wait.PollUntilContextTimeout(ctx, time.Second, readyWithin, true, func(ctx context.Context) (bool, error) {
		before, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil || !target.PodReady(before) {
			return false, err
		}
		if observed, err = e.dryRun(ctx, before, when); err != nil {
			return false, err
		}
		after, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		return err == nil && after.ResourceVersion == before.ResourceVersion, err
	})
	if err != nil {
		return eviction{}, fmt.Errorf("waiting for pod %s to be Ready, to test its eviction %s: %w", pod.Name, when, err)
	}
	return observed, nil
}

func (e evictor) hold(pod string) fault.Ref {
	return fault.Ref{Kind: fault.KindHold, Namespace: e.namespace, Name: pod}
}
