package run

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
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
		if now.After(deadline) || p.results.incomplete() || !judge.Pending(append(p.log.Since(now), timeline.Event{At: now})) {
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
