package podspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	corev1helpers "k8s.io/component-helpers/scheduling/corev1"
)

// errPreempts means that the scheduler would make room for a replacement. It does so before an autoscaler adds a node.
var errPreempts = errors.New("a deleted pod would preempt other pods")

// outranks reports whether the scheduler may delete another pod to make room for a pod.
func outranks(pod, other *corev1.Pod) bool {
	preempts := pod.Spec.PreemptionPolicy == nil || *pod.Spec.PreemptionPolicy != corev1.PreemptNever
	return preempts && corev1helpers.PodPriority(other) < corev1helpers.PodPriority(pod)
}

// checkPreemption returns an error if a pod fits on one of the nodes only without the pods of a lower priority.
func (t topology) checkPreemption(pod *corev1.Pod, nodes []corev1.Node) error {
	kept := topology{t.nodes, slices.DeleteFunc(slices.Clone(t.pods), func(p corev1.Pod) bool { return outranks(pod, &p) })}
	var preemption error
	for _, node := range nodes {
		refusal := t.refusal(pod, &node)
		if refusal == "" {
			return nil
		}
		if preemption == nil && kept.refusal(pod, &node) == "" {
			preemption = fmt.Errorf("%w: the replacement of pod %s has a higher priority than pods on node %s, which %s; "+
				"make room on that node, or correct the pod template", errPreempts, pod.Name, node.Name, refusal)
		}
	}
	return preemption
}

// CheckDrain returns an error if a replacement of one of the pods would preempt others while its node is cordoned. A
// replacement that only waits for that node is what a drain tests.
func CheckDrain(ctx context.Context, client kubernetes.Interface, container string, pods ...corev1.Pod) error {
	s := scheduler{client: client}
	for _, pod := range pods {
		if pod.Spec.NodeName == "" || len(vaultContainers(&pod, container)) == 0 {
			continue
		}
		err := s.checkPreemptionElsewhere(ctx, &pod)
		if errors.Is(err, errPreempts) {
			return err
		}
		if err != nil {
			return fmt.Errorf("cannot verify that a replacement of pod %s would preempt no other pod: %w", pod.Name, err)
		}
	}
	return nil
}

// checkPreemptionElsewhere is checkPreemption for a replacement that does not get its own node.
func (s *scheduler) checkPreemptionElsewhere(ctx context.Context, pod *corev1.Pod) error {
	next, nodes, err := s.elsewhere(ctx, pod)
	if err != nil || len(nodes) == 0 {
		return err
	}
	pods, err := s.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	return s.without(next, pods.Items).checkPreemption(next, nodes)
}

// withWaiting returns the cluster after the Pending pods have taken the room that a pod leaves on its node, and the
// names of those that do. It omits the pods that the replacement would preempt again.
func (s *scheduler) withWaiting(
	ctx context.Context, cluster topology, pod, next *corev1.Pod, node *corev1.Node,
) (_ topology, names []string, _ error) {
	waiting := slices.DeleteFunc(slices.Clone(cluster.pods), func(p corev1.Pod) bool {
		return p.Spec.NodeName != "" || len(p.Spec.SchedulingGates) > 0 || outranks(next, &p)
	})
	slices.SortStableFunc(waiting, func(a, b corev1.Pod) int { // the order of the scheduler's queue
		return cmp.Or(cmp.Compare(corev1helpers.PodPriority(&b), corev1helpers.PodPriority(&a)),
			a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})
	before := topology{cluster.nodes, append(slices.Clip(cluster.pods), *pod)}
	for _, w := range waiting {
		// A pod that already fits on the node waits for something else.
		if !s.accepts(node, w.Spec) || before.refusal(&w, node) == "" || cluster.refusal(&w, node) != "" {
			continue
		}
		mounts, err := s.mayMount(ctx, &w, []corev1.Node{*node})
		if err != nil {
			return cluster, nil, err
		}
		if len(mounts) > 0 {
			w.Spec.NodeName = node.Name
			cluster.pods, names = append(slices.Clip(cluster.pods), w), append(names, w.Namespace+"/"+w.Name)
		}
	}
	return cluster, names, nil
}
