package fault

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
)

// QuorumLoss partitions every pod from every other pod, in both directions, so that none has a majority.
// Clients, the key store and the API server can still reach all pods. Unlike removing pods, this fault
// ends without intervention.
type QuorumLoss struct {
	Env  *Env
	Pods []string
	// Duration is the time after which the pods are reconnected automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "quorum-loss".
func (f *QuorumLoss) Kind() string { return "quorum-loss" }

// Target returns the pod names.
func (f *QuorumLoss) Target() string { return strings.Join(f.Pods, ", ") }

func (*QuorumLoss) Terminates(corev1.Pod) bool { return false }

// Inject creates a NetworkChaos for each pod except the last, which partitions it from the pods after it,
// and waits until Chaos Mesh reports that all are applied.
func (f *QuorumLoss) Inject(ctx context.Context) (Injected, error) {
	if len(f.Pods) < 2 {
		return nil, fmt.Errorf("%w: a partition requires at least two Vault pods, found %d", ErrUnavailable, len(f.Pods))
	}
	victims, err := f.Env.victims(ctx, f.Pods)
	if err != nil {
		return nil, err
	}
	lost := &quorumLost{fault: f, victims: victims}
	err = lost.partitionAll(ctx)
	for _, partition := range lost.partitions {
		if err == nil {
			err = partition.awaitApplied(ctx)
		}
	}
	if err != nil {
		return nil, errors.Join(err, lost.Recover(context.WithoutCancel(ctx)))
	}
	return lost, nil
}

type quorumLost struct {
	fault      *QuorumLoss
	victims    []*corev1.Pod
	partitions []*partitioned // one for each pod but the last
}

// partitionAll partitions each pod from all later ones. With five pods on a small machine, Chaos Mesh could not undo one object
// per pair within a minute.
func (q *quorumLost) partitionAll(ctx context.Context) error {
	env := q.fault.Env
	for i, one := range q.fault.Pods[:len(q.fault.Pods)-1] {
		object := env.partitionObject(one, []string{one}, nil, q.fault.Duration)
		object.ObjectMeta = env.objectMeta("part", one)
		object.Spec.Target = new(podSelector(env.Namespace, q.fault.Pods[i+1:]))
		partition, err := env.create(ctx, object)
		if err != nil {
			return err
		}
		q.partitions = append(q.partitions, &partitioned{chaosObject: partition, direction: v1alpha1.Both})
	}
	return nil
}

// Witness waits until packets between every two pods have been dropped since the counters
// were first read, in the network namespaces of the pods.
func (q *quorumLost) Witness(ctx context.Context) (Witness, error) {
	first, now := map[string]map[string]uint64{}, map[string]map[string]uint64{} // by pod
	separated := map[string]bool{}
	pairs := len(q.fault.Pods) * (len(q.fault.Pods) - 1) / 2
	poll := witnessPoll{
		where: "in the network namespaces of the pods: ", unseen: "no rule was read", diagnostics: q.partitions[0].diagnostics,
	}
	return poll.await(ctx, func(ctx context.Context) (_ string, _ bool, failed error) {
		for _, victim := range q.victims {
			drops, err := q.fault.Env.drops(ctx, victim) // includes the rules of all partitions
			if err != nil {
				failed = err // the daemon may be busy
				continue
			}
			if first[victim.Name] == nil {
				first[victim.Name] = drops
			}
			now[victim.Name] = drops
		}
		if len(now) < len(q.victims) {
			return "", false, failed
		}
		maps.Copy(separated, partitionedPairs(q.fault.Pods, first, now))
		return fmt.Sprintf("packets are dropped between %d of %d pairs of the pods %s (%s)", len(separated), pairs, q.fault.Target(),
			strings.Join(slices.Sorted(maps.Keys(separated)), ", ")), len(separated) >= pairs, nil
	})
}

// partitionedPairs returns the pairs of pods between which packets were dropped since the first reading. A partition's chain
// exists only in the pod that it isolates and in the later pods, so the first pod that has the chain is the isolated
// one. Each later pod has its own counters for it.
func partitionedPairs(pods []string, first, now map[string]map[string]uint64) map[string]bool {
	pairs := map[string]bool{}
	isolated := map[string]string{} // the isolated pod, by chain
	for i, pod := range pods {
		for rule := range now[pod] {
			if name := partitionName(rule); name != "" && isolated[name] == "" {
				isolated[name] = pod
			}
		}
		for name := range droppingPartitions(first[pod], now[pod]) {
			if from := isolated[name]; from != pod {
				pairs[from+" and "+pod] = true
			} else if i == len(pods)-2 { // this partition involves only one other pod
				pairs[pod+" and "+pods[i+1]] = true
			}
		}
	}
	return pairs
}

// droppingPartitions returns the partitions whose rules dropped more packets than at the first reading.
func droppingPartitions(first, now map[string]uint64) map[string]bool {
	partitions := map[string]bool{}
	for rule, packets := range now {
		if name := partitionName(rule); name != "" && packets > first[rule] {
			partitions[name] = true
		}
	}
	return partitions
}

// partitionName returns the name of a rule's partition, which is the same on both sides. A rule starts with its chain,
// DIRECTION/NAME.
func partitionName(rule string) string {
	chain, _, _ := strings.Cut(rule, " ")
	_, name, _ := strings.Cut(chain, "/")
	return name
}

// Patience covers the interval between two elections, because only candidates send packets to all other pods.
func (q *quorumLost) Patience() time.Duration { return time.Minute }

// Recover reconnects all pods at once and waits until that is done. If Chaos Mesh fails to undo the partitions, it
// replaces the pods one at a time and waits for each to be Ready.
func (q *quorumLost) Recover(ctx context.Context) error {
	errs, stuck := make([]error, len(q.partitions)), make([]bool, len(q.partitions))
	var all sync.WaitGroup
	for i, partition := range q.partitions {
		all.Go(func() { stuck[i], errs[i] = partition.env.deleteAndWait(ctx, partition.object, partition.ref) })
	}
	all.Wait()
	missing := false
	for i, partition := range q.partitions {
		if stuck[i] && missing {
			errs[i] = fmt.Errorf("%s is still in effect", partition.ref)
			continue
		}
		if stuck[i] {
			errs[i] = partition.env.forceRemove(ctx, partition.object, partition.ref)
			missing = errs[i] != nil && !errors.Is(errs[i], errStripped)
		}
		errs[i] = partition.undone(errs[i])
	}
	return errors.Join(errs...)
}
