package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
)

// ZonePartition partitions the Vault pods of one zone from those of the other zones, and from the External
// addresses. Clients and the key store can still reach all pods.
type ZonePartition struct {
	Env *Env
	// Zone is empty if the pods are partitioned regardless of their zone.
	Zone string
	// Inside and Outside are the names of the Vault pods in the zone and in
	// all others.
	Inside, Outside []string
	// External lists additional addresses to partition the zone from, such as those of the API server.
	External []string
	// Direction selects the packets to drop: v1alpha1.To for those from the zone to the other pods,
	// v1alpha1.From for those to the zone, or empty for both.
	Direction v1alpha1.Direction
	// Duration is the time after which the partition ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "zone-partition", "pod-partition" if Zone is empty, or "one-way-partition" if packets are
// dropped in only one direction.
func (f *ZonePartition) Kind() string {
	switch {
	case f.direction() != v1alpha1.Both:
		return "one-way-partition"
	case f.Zone == "":
		return "pod-partition"
	default:
		return "zone-partition"
	}
}

// Target returns the zone and its pods, and the direction of a one-way partition.
func (f *ZonePartition) Target() string {
	target := strings.Join(f.Inside, ", ")
	if f.Zone != "" {
		target = fmt.Sprintf("%s (%s)", f.Zone, target)
	}
	switch f.direction() {
	case v1alpha1.To:
		return target + ", outbound traffic"
	case v1alpha1.From:
		return target + ", inbound traffic"
	default:
		return target
	}
}

func (*ZonePartition) Terminates(corev1.Pod) bool { return false }

// Obstacles depends on External, which may include the API server.
func (f *ZonePartition) Obstacles() Obstacle {
	if len(f.External) == 0 {
		return 0
	}
	return StaleLabel | NoUnseal
}

func (f *ZonePartition) direction() v1alpha1.Direction { return cmp.Or(f.Direction, v1alpha1.Both) }

// Inject creates a NetworkChaos that selects only the pods inside, and names the others by address. Chaos Mesh changes
// one pod at a time, and waits 20 seconds for an unreachable node. With rules in the pods outside, the loss of one of
// their nodes would delay the undo, although this partition is then all that prevents a quorum.
func (f *ZonePartition) Inject(ctx context.Context) (Injected, error) {
	if len(f.Inside) == 0 || len(f.Outside) == 0 {
		return nil, fmt.Errorf("%w: a partition needs Vault pods on both sides, there are %d in %s and %d elsewhere",
			ErrUnavailable, len(f.Inside), cmp.Or(f.Zone, "no zone"), len(f.Outside))
	}
	victims, err := f.Env.victims(ctx, f.Inside)
	if err != nil {
		return nil, err
	}
	outside, err := f.outsideAddresses(ctx)
	if err != nil {
		return nil, err
	}
	object := f.Env.partitionObject(cmp.Or(f.Zone, f.Inside[0]), f.Inside, append(outside, f.External...), f.Duration)
	object.Spec.Direction = f.direction()
	created, err := f.Env.create(ctx, object)
	if err != nil {
		return nil, err
	}
	return &partitioned{chaosObject: created, victims: victims, direction: f.direction()}, nil
}

func (f *ZonePartition) outsideAddresses(ctx context.Context) (addresses []string, err error) {
	for _, name := range f.Outside {
		pod, err := f.Env.Client.CoreV1().Pods(f.Env.Namespace).Get(ctx, name, metav1.GetOptions{})
		if ctrl.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading the address of pod %s/%s: %w", f.Env.Namespace, name, err)
		}
		if err == nil && pod.Status.PodIP != "" { // an earlier part of a combined fault may have deleted the pod
			addresses = append(addresses, pod.Status.PodIP)
		}
	}
	if len(addresses) == 0 { // Chaos Mesh would drop all traffic
		return nil, fmt.Errorf("%w: none of the pods %s has an IP address", ErrUnavailable, strings.Join(f.Outside, ", "))
	}
	return addresses, nil
}

// partitionObject returns an object that partitions pods from addresses, or from everything if none are given, in both
// directions. what becomes part of the object's name.
func (e *Env) partitionObject(what string, pods, addresses []string, lifetime time.Duration) *v1alpha1.NetworkChaos {
	duration := lifetime.Truncate(time.Second).String()
	return &v1alpha1.NetworkChaos{
		ObjectMeta: e.objectMeta("partition", what),
		Spec: v1alpha1.NetworkChaosSpec{
			PodSelector:     podSelector(e.Namespace, pods),
			Action:          v1alpha1.PartitionAction,
			Direction:       v1alpha1.Both,
			ExternalTargets: addresses,
			Duration:        &duration,
		},
	}
}

// isolate creates the partition of partitionObject, and waits until Chaos Mesh reports that it is applied to all pods, because
// later steps may depend on it.
func (e *Env) isolate(ctx context.Context, what string, pods, addresses []string, lifetime time.Duration) (*partitioned, error) {
	victims, err := e.victims(ctx, pods)
	if err != nil {
		return nil, err
	}
	created, err := e.create(ctx, e.partitionObject(what, pods, addresses, lifetime))
	if err != nil {
		return nil, err
	}
	partition := &partitioned{chaosObject: created, victims: victims, direction: v1alpha1.Both}
	if err := created.awaitApplied(ctx); err != nil {
		return nil, errors.Join(err, partition.Recover(context.WithoutCancel(ctx)))
	}
	return partition, nil
}

// asInjected keeps a nil pointer from becoming a non-nil interface.
func asInjected(partition *partitioned, err error) (Injected, error) {
	if err != nil {
		return nil, err
	}
	return partition, nil
}

type partitioned struct {
	*chaosObject
	victims   []*corev1.Pod
	direction v1alpha1.Direction // seen from the victims
}

// Witness waits until a partitioned pod has dropped packets.
func (p *partitioned) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{unseen: "no rule was read", diagnostics: p.diagnostics}
	return poll.await(ctx, p.env.droppedPackets(p.victims, p.direction))
}

// droppedPackets observes whether a DROP rule of Chaos Mesh in a pod's network namespace has dropped more packets than
// at the first reading. It ignores chains that nothing jumps to, because those remain after a recovery.
func (e *Env) droppedPackets(victims []*corev1.Pod, direction v1alpha1.Direction) observer {
	first := map[*corev1.Pod]map[string]uint64{}
	return func(ctx context.Context) (seen string, _ bool, failed error) {
		for _, victim := range victims {
			drops, err := e.forPod(victim, "").drops(ctx, victim)
			drops = directed(drops, direction)
			if err != nil {
				failed = err // the daemon may be busy or the pod restarting, but another pod can be the witness
			} else if len(first[victim]) == 0 {
				first[victim] = drops
				seen = fmt.Sprintf("no DROP rule is hooked into CHAOS-INPUT or CHAOS-OUTPUT of pod %s", victim.Name)
				if len(drops) > 0 {
					seen = fmt.Sprintf("the DROP rules of pod %s have dropped no packets since the first reading", victim.Name)
				}
			} else if evidence, rising := risingDrops(first[victim], drops); rising {
				return fmt.Sprintf("in the network namespace of pod %s %s", victim.Name, evidence), true, nil
			}
		}
		return seen, false, failed
	}
}
