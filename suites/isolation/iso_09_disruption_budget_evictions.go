package isolation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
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

// healthyStandbys waits until Vault is healthy and returns its standbys. Its error begins with failure.
func healthyStandbys(ctx context.Context, t *target.Target, failure string) ([]target.PodState, error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	states, err := t.WaitHealthy(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", failure, err)
	}
	return slices.DeleteFunc(states, func(s target.PodState) bool { return s.IsSelf }), nil
}

// evictor runs dry-run evictions, and restarts a pod so that it stays sealed.
type evictor struct {
	r              *conformance.Case
	client         kubernetes.Interface
	namespace, run string
	journal        *fault.Journal // nil if the run has none
}

func newEvictor(r *conformance.Case) evictor {
	e := evictor{r: r, client: r.Target.Client, namespace: r.Target.Namespace, run: r.ID}
	if r.Faults != nil {
		e.journal = r.Faults.Journal
	}
	return e
}

// eventually polls until done returns true or an error. The timeout also cancels a request that is in progress.
func (e evictor) eventually(ctx context.Context, timeout, interval time.Duration, done func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := e.r.Intercept(ctx, func(g Gomega) {
		g.Eventually(func() (bool, error) {
			ok, err := done(ctx)
			return ok, conformance.Violation(err)
		}).Within(timeout).ProbeEvery(interval).Should(BeTrue(), context.DeadlineExceeded)
	})
	if err == context.DeadlineExceeded {
		return cmp.Or(ctx.Err(), err)
	}
	return err
}

// dryRun requests a dry-run eviction of the pod with this UID.
func (e evictor) dryRun(ctx context.Context, pod *corev1.Pod, when string) (eviction, error) {
	refusal, err := kube.TryEviction(ctx, e.client, pod)
	return eviction{pod: pod.Name, when: when, refusal: refusal}, err
}

// dryRunInTime retries until the eviction is allowed, because the budget's status lags behind pods that become Ready.
func (e evictor) dryRunInTime(ctx context.Context, pod *corev1.Pod, when string) (eviction, error) {
	var observed eviction
	err := e.eventually(ctx, budgetWithin, time.Second, func(ctx context.Context) (bool, error) {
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
	err = e.eventually(ctx, readyWithin, time.Second, func(ctx context.Context) (bool, error) {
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
