package resilience

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/degraded"
)

// Hold times for faults that must be undone: long enough for an election, but too short for Kubernetes to react.
const (
	minHold = 10 * time.Second
	maxHold = 20 * time.Second
)

// walkFault is a kind of fault that a walk can inject.
type walkFault struct {
	kind  string
	lasts bool
	// choose creates the fault for the selected pod.
	choose func(ctx context.Context, m stepState) (fault.Fault, error)
}

// stepState is the state of Vault when a step of a walk starts.
type stepState struct {
	r        *conformance.Case
	states   []target.PodState
	active   target.PodState
	victim   target.PodState // the selected pod
	lifetime time.Duration   // when the fault expires if it is not undone
}

// walkFaults lists all faults of a walk. One that the cluster does not support is skipped when its step starts.
// Combinations of two faults have their own names; the others use the fault's Kind. Do not add a new fault: released
// profiles run the walk, and a seed must keep selecting the same steps.
var walkFaults = []walkFault{
	{kind: "pod-delete", choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.PodDelete{Env: m.r.Faults, Pod: m.victim.Pod.Name}, nil
	}},
	{kind: "pod-delete-forced", choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.PodDelete{Env: m.r.Faults, Pod: m.victim.Pod.Name, Force: true}, nil
	}},
	{kind: "process-kill", choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.ProcessKill{Env: m.r.Faults, Pod: m.victim.Pod.Name}, nil
	}},
	{kind: "process-stop", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.ProcessStop{Env: m.r.Faults, Pod: m.victim.Pod.Name, Duration: m.lifetime}, nil
	}},
	{kind: "container-kill", choose: killSidecar},
	{kind: "node-drain", choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.NodeDrain{Env: m.r.Faults, Node: m.victim.Pod.Spec.NodeName, Pods: m.r.Target.Selector}, nil
	}},
	{kind: "node-power-off", lasts: true, choose: func(ctx context.Context, m stepState) (fault.Fault, error) {
		return trial.PowerOff(ctx, m.r, m.victim)
	}},
	{kind: "zone-partition", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return partitionOf(m, m.victim)
	}},
	{kind: "zone-loss", lasts: true, choose: loseZone},
	{kind: "api-partition", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.APIPartition{Env: m.r.Faults, Pods: []string{m.victim.Pod.Name}, Duration: m.lifetime}, nil
	}},
	{kind: "quorum-loss", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.QuorumLoss{Env: m.r.Faults, Pods: target.PodNames(m.states), Duration: m.lifetime}, nil
	}},
	{kind: "all-pods-delete", choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.AllPodsDelete{Env: m.r.Faults, Pods: target.PodNames(m.states)}, nil
	}},
	{kind: "one-way-partition", lasts: true, choose: partitionOneWay},
	{kind: "client-partition", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		ours := target.RunLabel + "=" + m.r.ID // the run's own clients
		return &fault.ClientPartition{Env: m.r.Faults, Pods: []string{m.victim.Pod.Name}, Clients: ours, Duration: m.lifetime}, nil
	}},
	{kind: "dns-outage", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.DNSOutage{Env: m.r.Faults, Pods: []string{m.victim.Pod.Name}, Duration: m.lifetime}, nil
	}},
	{kind: "crash-loop", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.CrashLoop{Env: m.r.Faults, Pod: m.victim.Pod.Name, Duration: m.lifetime}, nil
	}},
	{kind: "disk-full", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.DiskFull{Env: m.r.Faults, Pod: m.victim.Pod.Name, Duration: m.lifetime}, nil
	}},
	{kind: "slow-disk", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return degraded.SlowDisk.Of(m.r.Faults, m.r.Target, m.victim.Pod, m.lifetime)
	}},
	{kind: "bandwidth-limit", lasts: true, choose: func(_ context.Context, m stepState) (fault.Fault, error) {
		return &fault.SlowNetwork{Env: m.r.Faults, Pod: m.victim.Pod.Name, Rate: bandwidthLimit, Duration: m.lifetime}, nil
	}},
	{kind: "partition-in-failover", lasts: true, choose: partitionInFailover},
	{kind: "kill-in-unseal", choose: killInUnseal},
}

// killSidecar kills the unsealer container, which must not affect Vault.
func killSidecar(_ context.Context, m stepState) (fault.Fault, error) {
	if m.r.Target.SidecarContainer == "" {
		return nil, fmt.Errorf("%w: the pods have no bootstrap sidecar", fault.ErrUnavailable)
	}
	return &fault.ContainerKill{Env: m.r.Faults, Pod: m.victim.Pod.Name, Container: m.r.Target.SidecarContainer}, nil
}

// partitionOf cuts the zone of a pod off from the other Vault pods.
func partitionOf(m stepState, pod target.PodState) (fault.Fault, error) {
	p, err := trial.Partition(m.r, m.states, pod, m.lifetime)
	if err != nil {
		return nil, err // not p: a nil pointer would be a non-nil interface
	}
	return p, nil
}

// loseZone cuts the Vault pods in the zone of the pod off from everything.
func loseZone(_ context.Context, m stepState) (fault.Fault, error) {
	p, err := trial.Partition(m.r, m.states, m.victim, m.lifetime)
	if err != nil {
		return nil, err
	}
	return &fault.ZoneLoss{Env: m.r.Faults, Zone: p.Zone, Pods: p.Inside, Duration: m.lifetime}, nil
}

// partitionInFailover kills the active Vault and partitions another pod during the election, so that there is no
// quorum until the killed one is back.
func partitionInFailover(_ context.Context, m stepState) (fault.Fault, error) {
	survivor := m.victim
	for _, s := range m.states {
		if survivor.Pod.Name == m.active.Pod.Name {
			survivor = s // the first other one
		}
	}
	second, err := partitionOf(m, survivor)
	if err != nil {
		return nil, err
	}
	return &schedule.Pair{
		Name:   "partition-in-failover",
		First:  &fault.ProcessKill{Env: m.r.Faults, Pod: m.active.Pod.Name},
		Moment: schedule.Hit,
		Second: second,
	}, nil
}

// killInUnseal replaces a pod and kills Vault in the new pod while it is starting and being unsealed.
func killInUnseal(_ context.Context, m stepState) (fault.Fault, error) {
	pod := m.victim.Pod
	return &schedule.Pair{
		Name:   "kill-in-unseal",
		First:  &fault.PodDelete{Env: m.r.Faults, Pod: pod.Name, Force: true},
		Moment: schedule.Unsealing(m.r.Faults, pod.Name, pod.UID),
		Second: &fault.ContainerKill{Env: m.r.Faults, Pod: pod.Name, Container: m.r.Target.Container},
	}, nil
}

// kindsOf converts the faults to the kinds that a walk is planned from.
func kindsOf(all []walkFault) []schedule.Kind {
	kinds := make([]schedule.Kind, 0, len(all))
	for _, c := range all {
		k := schedule.Kind{Name: c.kind}
		if c.lasts {
			k.MinHold, k.MaxHold = minHold, maxHold
		}
		kinds = append(kinds, k)
	}
	return kinds
}

// faultForStep creates the fault of a step. It returns fault.ErrUnavailable if the target does not support the fault,
// so that the walk continues.
func faultForStep(ctx context.Context, s schedule.Step, m stepState) (fault.Fault, error) {
	i := slices.IndexFunc(m.states, func(state target.PodState) bool { return state.Pod.Name == s.Target })
	if i < 0 {
		return nil, m.r.Inconclusive("pod %s no longer exists", s.Target)
	}
	m.victim = m.states[i]
	for _, c := range walkFaults {
		if c.kind != s.Kind {
			continue
		}
		f, err := c.choose(ctx, m)
		if err != nil && !errors.Is(err, fault.ErrUnavailable) {
			err = fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
		}
		return f, err
	}
	return nil, m.r.Inconclusive("unknown fault kind %s", s.Kind)
}

// bandwidthLimit is a pod's egress limit in bytes per second. It is less than a standby needs for status requests and
// raft.
const bandwidthLimit = 16 << 10

// partitionOneWay partitions the pod's zone from the other Vault pods in one direction, chosen by the seed.
func partitionOneWay(_ context.Context, m stepState) (fault.Fault, error) {
	p, err := trial.Partition(m.r, m.states, m.victim, m.lifetime)
	if err != nil {
		return nil, err
	}
	directions := []v1alpha1.Direction{v1alpha1.To, v1alpha1.From}
	p.Direction = directions[m.r.Rand.IntN(len(directions))]
	return p, nil
}
