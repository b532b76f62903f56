package target

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// statusLag is how long a probe may run, and the kubelet may take to publish its result.
	statusLag = 5 * time.Second
	// maxProbeObservation limits how long discovery waits for the result of a slow probe.
	maxProbeObservation = 2 * time.Minute
)

// routesByReadiness reports whether ActiveService selects all pods, of which only the active one is Ready.
func (t *Target) routesByReadiness() bool { return !t.activeRoute && t.readinessDelay > 0 }

// findReadinessRoute determines whether the Service for clients depends on a probe that only the active pod passes.
// If no Service selects the active pod, it prefers one that routes by readiness.
func (t *Target) findReadinessRoute(services []corev1.Service, set *appsv1.StatefulSet) {
	if t.standbys != podspec.StandbyNotReady || t.Replicas < 2 {
		return
	}
	candidates := []string{t.ActiveService}
	if !t.activeRoute && t.explicit.Services.Active == "" {
		candidates = append(candidates, t.preferredClients()...)
	}
	for _, name := range candidates {
		at := slices.IndexFunc(services, func(s corev1.Service) bool { return s.Name == name })
		if at < 0 || services[at].Spec.PublishNotReadyAddresses {
			continue
		}
		if !t.activeRoute && !kube.ServiceSelects(&services[at], set.Spec.Template.Labels) {
			continue
		}
		t.ActiveService = name
		t.findActivePort(services)
		t.readinessDelay, _ = podspec.ProbeDelays(podspec.ActiveProbe(set.Spec.Template.Spec, t.Container))
		if !t.activeRoute && t.EmptyService == nil {
			delete(t.seen.reasons, "service of the active pod")
		}
		return
	}
}

// observeStandbys determines from the running pods what a probe that cannot be evaluated reports for a standby.
func (t *Target) observeStandbys(ctx context.Context, spec corev1.PodSpec) {
	pods, err := t.Pods(ctx)
	if err != nil || t.Replicas < 2 {
		return
	}
	ready := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !PodReady(&p) })
	if len(ready) < 2 && onlyActiveBecomesReady(ctx, t.State, t.Replicas, podspec.ActiveProbe(spec, t.Container)) {
		t.standbys = podspec.StandbyNotReady
	}
}

// onlyActiveBecomesReady reports whether the active pod is Ready and no standby is, although all pods have been
// unsealed for long enough to pass the probe.
func onlyActiveBecomesReady(
	ctx context.Context, query func(context.Context) ([]PodState, error), replicas int, probe *corev1.Probe,
) bool {
	observe := func() (active PodState, standbysUnready bool) {
		states, err := query(ctx)
		if err != nil || len(states) != replicas {
			return PodState{}, false
		}
		active, err = OnlyActive(states)
		contradicts := func(s PodState) bool { return !s.Unsealed() || !s.IsSelf && s.Ready() }
		return active, err == nil && !slices.ContainsFunc(states, contradicts)
	}
	before, standbysUnready := observe()
	if !standbysUnready {
		return false
	}
	success, _ := podspec.ProbeDelays(probe)
	delay := success + time.Duration(probe.InitialDelaySeconds+cmp.Or(probe.TimeoutSeconds, 1))*time.Second + statusLag
	if delay > maxProbeObservation {
		return false
	}
	slog.Info("no standby is Ready, so waiting to see whether only the active pod passes the readiness probe", "wait", delay.String())
	if timeline.Sleep(ctx, delay) != nil {
		return false
	}
	after, standbysUnready := observe()
	return standbysUnready && after.Ready() && after.Pod.UID == before.Pod.UID
}
