package target

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// Healthy returns nil if Vault is healthy: all replicas exist and are unsealed, exactly one is active, and each is
// [PodState.ReadyAsDesigned]. Otherwise the error describes the first problem.
func (t *Target) Healthy(states []PodState) error {
	if len(states) != t.Replicas {
		return fmt.Errorf("%d of %d Vault pods exist", len(states), t.Replicas)
	}
	for _, s := range states {
		switch {
		case s.Err != nil:
			return fmt.Errorf("pod %s does not respond: %w", s.Pod.Name, s.Err)
		case s.Removed:
			return fmt.Errorf("pod %s was removed from the Raft cluster, and can rejoin only with an empty volume", s.Pod.Name)
		case !s.Initialized:
			return fmt.Errorf("pod %s is not initialized", s.Pod.Name)
		case s.Sealed:
			return fmt.Errorf("pod %s is sealed", s.Pod.Name)
		case !s.ReadyAsDesigned():
			return fmt.Errorf("pod %s is not Ready%s", s.Pod.Name, s.whyNotReady())
		}
	}
	_, err := OnlyActive(states)
	return err
}

// ReadyAsDesigned reports whether Kubernetes shows what the deployment expects of a healthy pod in this role. That is
// Ready, except for a standby that fails its readiness probe by design, which only has to run. A former active pod that
// is still Ready is healthy too: the routing promise evaluates how long that lasts.
func (s PodState) ReadyAsDesigned() bool {
	if s.OnlyActiveReady && !s.IsSelf {
		return s.Pod.DeletionTimestamp == nil && kube.ContainersRunning(&s.Pod)
	}
	return s.Ready()
}

// whyNotReady returns a message suffix for a pod whose Vault is unsealed, or "" if its status shows no reason.
func (s PodState) whyNotReady() string {
	if s.Pod.DeletionTimestamp != nil {
		return ": it is terminating"
	}
	statuses := s.Pod.Status.ContainerStatuses
	if at := slices.IndexFunc(statuses, func(c corev1.ContainerStatus) bool { return c.State.Running == nil }); at >= 0 {
		return ": container " + statuses[at].Name + " is not running"
	}
	if at := slices.IndexFunc(statuses, func(c corev1.ContainerStatus) bool { return !c.Ready }); at >= 0 {
		return ": Vault is unsealed, but the probes of container " + statuses[at].Name + " have not succeeded"
	}
	return ""
}

// OnlyActiveReady reports whether a pod fails its readiness probe by design while it is a standby.
func (t *Target) OnlyActiveReady(pod *corev1.Pod) bool {
	return t.ReadinessOfStandby(pod) == podspec.StandbyNotReady
}

// ReadinessOfStandby returns what a pod's readiness probes report while it is a standby. The pod's own spec takes
// precedence, because a rollout can change the probe. A service mesh rewrites it, though.
func (t *Target) ReadinessOfStandby(pod *corev1.Pod) podspec.StandbyReadiness {
	if own := podspec.ReadinessOfStandby(pod.Spec, t.Container); own != podspec.StandbyUnclear {
		return own
	}
	return t.standbys
}

const (
	// awaitEvery is the polling interval of WaitHealthy.
	awaitEvery = 500 * time.Millisecond
	// queryUnreadyEvery is the interval for querying Vault while Kubernetes reports a missing or unready pod. Each query
	// needs a port-forward, which takes CPU time from the pod that is starting.
	queryUnreadyEvery = 5 * time.Second
	// silentWait is how long a wait may last before it logs what it waits for, and the least time between two such lines.
	silentWait = 15 * time.Second
)

// WaitHealthy waits until [Target.Healthy] reports a healthy Vault, and returns the pod states. If the context ends
// first, or at a certificate error, it returns the last states and an error that describes what was unhealthy.
func (t *Target) WaitHealthy(ctx context.Context) ([]PodState, error) {
	return waitHealthy(ctx, t.unready, func(ctx context.Context) ([]PodState, error) {
		states, err := t.State(ctx)
		if err == nil {
			err = t.Healthy(states)
		}
		return states, err
	})
}

// unready reports whether the API server already shows that Vault is not healthy.
func (t *Target) unready(ctx context.Context) bool {
	pods, err := t.Pods(ctx)
	pending := func(p corev1.Pod) bool {
		return !PodState{Pod: p, OnlyActiveReady: t.OnlyActiveReady(&p)}.ReadyAsDesigned()
	}
	return err == nil && (len(pods) != t.Replicas || slices.ContainsFunc(pods, pending))
}

// HealthWait logs what a long wait for a healthy Vault is waiting for. The zero value is ready to use.
type HealthWait struct {
	since  time.Time // of the first observation, or of the last line
	logged string
}

// Observe takes the result of one poll, which is nil if Vault is healthy.
func (w *HealthWait) Observe(problem error) {
	if w.since.IsZero() {
		w.since = time.Now()
	}
	if problem == nil || problem.Error() == w.logged || time.Since(w.since) < silentWait {
		return
	}
	w.since, w.logged = time.Now(), problem.Error()
	slog.Info("waiting for Vault to become healthy", "for", w.logged)
}

func waitHealthy(
	ctx context.Context, unready func(context.Context) bool, query func(context.Context) ([]PodState, error),
) ([]PodState, error) {
	var states []PodState
	var queriedAt time.Time
	var progress HealthWait
	missing := fmt.Errorf("the pods have not been queried yet")
	err := wait.PollUntilContextCancel(ctx, awaitEvery, true, func(ctx context.Context) (bool, error) {
		if time.Since(queriedAt) < queryUnreadyEvery && unready(ctx) {
			return false, nil
		}
		queriedAt = time.Now()
		seen, err := query(ctx)
		// A canceled query reports every pod as unresponsive, even a sealed one, so keep the previous result.
		// The client's rate limiter and the dialer already fail shortly before the context reports its deadline.
		deadline, limited := ctx.Deadline()
		ending := limited && time.Until(deadline) < awaitEvery && states != nil
		if err == nil || ctx.Err() == nil && !ending {
			states, missing = seen, err
			progress.Observe(err)
		}
		if rejected := certificateError(seen); rejected != nil {
			states, missing = seen, rejected
			return false, rejected
		}
		return err == nil, nil
	})
	if err != nil {
		return states, missing
	}
	return states, nil
}
