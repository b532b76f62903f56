package run

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// podPoller records the restarts of Vault's containers and, while no prober samples them, their roles and seals.
type podPoller struct {
	*recorder
	last   map[stateKey]timeline.Event
	failed bool
	exited map[string]bool // by container ID
}

type stateKey struct {
	kind timeline.Kind
	pod  string
}

// pollUntilDecided polls once, and then for at most limit while a promise only waits for its bound to expire.
func (p *podPoller) pollUntilDecided(ctx context.Context, limit time.Duration) {
	for deadline := time.Now().Add(limit); ctx.Err() == nil; _ = timeline.Sleep(ctx, pollEvery) {
		p.poll(ctx)
		now := time.Now()
		if now.After(deadline) || p.results.incomplete() || !promisecheck.Pending(append(p.log.Since(now), timeline.Event{At: now})) {
			return
		}
	}
}

func (p *podPoller) poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	began := time.Now()
	prober := p.sampler.Load()
	sampled := prober != nil && prober.Err() == nil
	var states []target.PodState
	pods, err := p.vault.target.Pods(ctx)
	if err == nil && !sampled {
		states, err = p.vault.target.State(ctx)
	}
	p.noteFailure(began, err)
	if err != nil {
		return
	}
	// A pod that no longer exists keeps these values.
	current := map[stateKey]timeline.Event{}
	for key := range p.last {
		current[key] = timeline.Event{Value: "unreachable"}
	}
	for _, pod := range pods {
		p.collector.AddPod(&pod, true)
		current[stateKey{timeline.Process, pod.Name}] = process(pod, p.vault.target.Container)
	}
	for _, s := range states {
		current[stateKey{timeline.Leader, s.Pod.Name}], current[stateKey{timeline.Seal, s.Pod.Name}] = roleAndSeal(s)
	}
	for key, e := range current {
		last, known := p.last[key]
		p.last[key] = e
		if sampled && key.kind != timeline.Process {
			delete(p.last, key) // so that the state is recorded again when the prober stops
		} else if !known || last != e {
			e.At, e.Kind, e.Subject = began, key.kind, key.pod
			p.log.Append(e)
		}
	}
	p.recordExits(ctx, began, pods)
}

// noteFailure records the time in which the pods cannot be read, because the recorded states are then outdated.
func (p *podPoller) noteFailure(at time.Time, err error) {
	if err != nil && !p.failed {
		p.log.Append(timeline.Event{At: at, Kind: timeline.Unobserved, Value: err.Error()})
	} else if err == nil && p.failed {
		p.log.Append(timeline.Event{At: at, Kind: timeline.Unobserved})
	}
	p.failed = err != nil
}

func process(pod corev1.Pod, container string) timeline.Event {
	c, _ := kube.ContainerStatus(&pod, container)
	e := timeline.Event{Value: c.ContainerID}
	switch {
	case c.ContainerID == "":
	case pod.DeletionTimestamp != nil:
		e.Detail = timeline.Terminating
	case c.State.Terminated != nil, c.State.Waiting != nil && c.LastTerminationState.Terminated != nil:
		e.Detail = timeline.Exited
	}
	return e
}

func roleAndSeal(s target.PodState) (role, seal timeline.Event) {
	switch {
	case s.Err != nil:
		role.Value, seal.Value = "unreachable", "unreachable"
	case !s.Initialized:
		role.Value, seal.Value, seal.Detail = "sealed", "sealed", timeline.NotInitialized
	case s.Sealed:
		role.Value, seal.Value = "sealed", "sealed"
	case s.IsSelf:
		role.Value, seal.Value = "active", "unsealed"
	default:
		role.Value, seal.Value = "standby", "unsealed"
	}
	return role, seal
}

// This file records the evidence from which fixes are derived. It changes no result, so a request that fails only
// leaves a fix less specific.

// recordSettings records Vault's settings, and the selectors of the Services for its active pod.
func (rec *recorder) recordSettings(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := rec.vault.target
	pods, err := t.Pods(ctx)
	if err != nil || len(pods) == 0 {
		return
	}
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		files = nil // a missing file may override the others
	}
	dataPath, _ := t.DataDirectory(ctx)
	for _, e := range diagnose.Settings(pods[0], t.Container, files, dataPath) {
		rec.log.Append(e)
	}
	services, err := t.Services(ctx)
	if err != nil {
		return
	}
	// Discovery ignores an active Service that selects no pod.
	relevant := append(timeline.Subjects(rec.log.Events(), timeline.Service), t.StatefulSet+t.Deployment+"-active")
	for _, service := range services {
		e, narrow := diagnose.NarrowSelector(service, pods, t.ActiveLabel)
		if narrow && slices.Contains(relevant, service.Name) {
			rec.log.Append(e)
		}
	}
}

// recordExits records why Vault containers have ended since the last call. The first call records nothing.
func (p *podPoller) recordExits(ctx context.Context, at time.Time, pods []corev1.Pod) {
	first := p.exited == nil
	if first {
		p.exited = map[string]bool{}
	}
	for _, pod := range pods {
		status, _ := kube.ContainerStatus(&pod, p.vault.target.Container)
		exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		if exit == nil || p.exited[exit.ContainerID] || pod.DeletionTimestamp != nil {
			continue
		}
		p.exited[exit.ContainerID] = true
		if first {
			continue
		}
		cause := diagnose.ExitCause(pod, p.vault.target.Container, exit, p.killEvents(ctx))
		p.log.Append(timeline.Event{At: at, Kind: timeline.Exit, Subject: pod.Name, Value: cause, Detail: exit.ContainerID})
	}
}

// killEvents returns the events with which the kubelet reports that it stops a container. Its timeout is short, because
// it delays the next poll.
func (p *podPoller) killEvents(ctx context.Context) []corev1.Event {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	list, err := p.vault.target.Client.CoreV1().Events(p.vault.target.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "reason=Killing"})
	if err != nil {
		return nil
	}
	return list.Items
}
