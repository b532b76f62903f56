package podspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ErrUnschedulable means that a pod's node would not accept its replacement, and that no other node is known to.
var ErrUnschedulable = errors.New("a deleted pod could stay Pending")

// ErrGated is the [ErrUnschedulable] that a new node would not resolve.
var ErrGated = fmt.Errorf("%w", ErrUnschedulable)

// errTooLittleMemory means that the replacement would be OOM-killed at its start.
var errTooLittleMemory = errors.New("a deleted pod could not start again")

// FatalMemoryLimit is the largest memory limit that is too small for every version of Vault.
const FatalMemoryLimit = 32 << 20

// CheckScheduling verifies that each of the pods would get a node again if they were all deleted. It returns
// [ErrUnschedulable] if one might not. ownCordon, if set, reports whether the caller will remove a node's cordon. It
// selects pods as [CheckReplacement] does.
func CheckScheduling(
	ctx context.Context, client kubernetes.Interface, container string, ownCordon func(*corev1.Node) bool, pods ...corev1.Pod,
) error {
	s := scheduler{client: client, ownCordon: ownCordon}
	for _, pod := range pods {
		if pod.Spec.NodeName == "" || kube.PodEnded(&pod) || len(vaultContainers(&pod, container)) == 0 {
			continue
		}
		err := s.check(ctx, &pod, container)
		if errors.Is(err, ErrUnschedulable) || errors.Is(err, errTooLittleMemory) || errors.Is(err, errPreempts) {
			return err
		}
		if err != nil {
			return fmt.Errorf("cannot verify that a replacement of pod %s could be scheduled: %w", pod.Name, err)
		}
	}
	return nil
}

// scheduler predicts where replacements can run.
type scheduler struct {
	client    kubernetes.Interface
	ownCordon func(*corev1.Node) bool
	nodes     []corev1.Node
	// moved has the replacements that need another node, each with the node that was found for it.
	moved []corev1.Pod
}

func (s *scheduler) check(ctx context.Context, pod *corev1.Pod, container string) error {
	if err := s.readNodes(ctx); err != nil {
		return err
	}
	node := nodeNamed(s.nodes, pod.Spec.NodeName)
	if node == nil {
		return nil // Kubernetes itself deletes the pods of a deleted node
	}
	next, err := s.replacement(ctx, pod)
	if err != nil || next == nil {
		return err
	}
	if len(next.Spec.SchedulingGates) > 0 || next.Spec.SchedulerName != pod.Spec.SchedulerName {
		return fmt.Errorf("%w: the replacement of pod %s would wait for a scheduling gate or another scheduler; "+
			"revert schedulingGates and schedulerName in the pod template, or restart the pod yourself", ErrGated, pod.Name)
	}
	limit := kube.Container(next.Spec, container).Resources.Limits[corev1.ResourceMemory]
	if !limit.IsZero() && limit.Value() <= FatalMemoryLimit {
		return fmt.Errorf("%w: the replacement of pod %s would get a memory limit of %s; "+
			"raise it in the pod template, or in the LimitRange of namespace %s", errTooLittleMemory, pod.Name, &limit, pod.Namespace)
	}
	var preemption error
	refusal, fix := s.refusal(node, next.Spec)
	if refusal == "" {
		cluster, err := s.around(ctx, pod, next)
		if err != nil {
			return err
		}
		refusal, fix = cluster.refusal(next, node), "correct the pod template, or make room on the node"
		preemption = cluster.checkPreemption(next, []corev1.Node{*node})
		cluster, waiting, err := s.withWaiting(ctx, cluster, pod, next, node)
		if err != nil {
			return err
		}
		if refusal == "" && cluster.refusal(next, node) != "" {
			refusal = "would give the pod's room to Pending pods (" + english.ListFirst(waiting, 3) + ")"
			fix = "wait until they are scheduled, add a node, or give Vault a PriorityClass with a higher priority"
		}
	}
	if refusal == "" {
		return nil
	}
	err = s.move(ctx, next, node)
	if err == nil {
		return nil
	}
	if preemption != nil {
		return preemption
	}
	if elsewhere := s.checkPreemptionElsewhere(ctx, pod); errors.Is(elsewhere, errPreempts) {
		return elsewhere
	}
	// The cause is not wrapped, because a missing permission must not make this result acceptable.
	return fmt.Errorf("%w: node %s of pod %s %s, and %v; %s", ErrUnschedulable, node.Name, pod.Name, refusal, err, fix)
}

func (s *scheduler) readNodes(ctx context.Context) error {
	if s.nodes != nil {
		return nil
	}
	nodes, err := s.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err == nil {
		s.nodes = nodes.Items
	}
	return err
}

// around returns what decides whether a pod's own node takes its replacement: the pods on that node, those that wait
// for a node, and those in its namespace.
func (s *scheduler) around(ctx context.Context, pod, next *corev1.Pod) (cluster topology, err error) {
	pods, err := s.client.CoreV1().Pods(pod.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return cluster, err
	}
	for _, node := range []string{pod.Spec.NodeName, ""} {
		others, err := s.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
		if err != nil {
			return cluster, err
		}
		listed := func(p corev1.Pod) bool { return p.Namespace == pod.Namespace || p.Spec.NodeName != node }
		pods.Items = append(pods.Items, slices.DeleteFunc(others.Items, listed)...)
	}
	return s.without(next, pods.Items), nil
}

// without returns the cluster as a replacement finds it: its pod is gone, the earlier pods have moved, and the
// scheduler has reserved room for the nominated pods.
func (s *scheduler) without(next *corev1.Pod, pods []corev1.Pod) topology {
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		same := func(other corev1.Pod) bool { return samePod(&p, &other) }
		return kube.PodEnded(&p) || p.DeletionTimestamp != nil || same(*next) || slices.ContainsFunc(s.moved, same)
	})
	for i, p := range pods {
		if !outranks(next, &p) {
			pods[i].Spec.NodeName = cmp.Or(p.Spec.NodeName, p.Status.NominatedNodeName)
		}
	}
	return topology{nodes: s.nodes, pods: append(pods, s.moved...)}
}

func samePod(a, b *corev1.Pod) bool { return a.Namespace == b.Namespace && a.Name == b.Name }

func nodeNamed(nodes []corev1.Node, name string) *corev1.Node {
	i := slices.IndexFunc(nodes, func(n corev1.Node) bool { return n.Name == name })
	if i < 0 {
		return nil
	}
	return &nodes[i]
}

// replacement returns the pod with the scheduling constraints of its replacement, or nil if it is not part of a workload.
func (s *scheduler) replacement(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	c, err := readController(ctx, s.client, pod)
	if errors.Is(err, errUnknownController) {
		return pod.DeepCopy(), nil
	}
	if c == nil {
		return nil, err
	}
	next := pod.DeepCopy()
	template, current, err := c.nextTemplate(ctx, pod)
	if err != nil || template == nil {
		return next, err
	}
	admitted, err := s.client.CoreV1().Pods(pod.Namespace).Create(ctx, c.replacement(pod, template),
		metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	switch {
	case err == nil && current: // a LimitRange or a webhook can change the resources without the template
		next.Spec.Containers = admitted.Spec.Containers
		return next, nil
	case err == nil:
		next.Spec, next.Labels = admitted.Spec, labels.Merge(pod.Labels, admitted.Labels)
		return next, nil
	case current:
		return next, nil
	}
	// Without a dry run, assume that admission added what only the running pod has, and would add it again.
	next.Spec.NodeSelector = labels.Merge(pod.Spec.NodeSelector, template.Spec.NodeSelector)
	next.Spec.Tolerations = append(next.Spec.Tolerations, template.Spec.Tolerations...)
	next.Spec.Affinity = cmp.Or(template.Spec.Affinity, next.Spec.Affinity)
	next.Spec.TopologySpreadConstraints = template.Spec.TopologySpreadConstraints
	next.Spec.Containers = slices.Clone(template.Spec.Containers)
	return next, nil
}

// mirroredTaints follow a node's cordon and readiness with a delay, so they can remain briefly after a fault.
var mirroredTaints = []string{corev1.TaintNodeUnschedulable, corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable}

// Unusable returns why a node would not run a pod even if it had no other pods, or "".
func Unusable(node *corev1.Node, spec corev1.PodSpec) string {
	if reason, fix := new(scheduler).refusal(node, spec); reason != "" {
		return reason + " (" + fix + ")"
	}
	return Shortage(&corev1.Pod{Spec: spec}, node, nil)
}

// refusal returns why a node would not run a new pod and how to fix that, or two empty strings.
func (s *scheduler) refusal(node *corev1.Node, spec corev1.PodSpec) (reason, fix string) {
	tolerates := func(taint corev1.Taint) bool {
		return slices.ContainsFunc(spec.Tolerations, func(t corev1.Toleration) bool { return t.ToleratesTaint(logr.Discard(), &taint, true) })
	}
	if len(node.Status.Conditions) > 0 && !kube.NodeReady(node) {
		return "is not Ready", "repair the node first"
	}
	cordoned := node.Spec.Unschedulable && (s.ownCordon == nil || !s.ownCordon(node))
	if cordoned && !tolerates(corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}) {
		return "is cordoned", "finish its maintenance, and run `kubectl --context CONTEXT uncordon " + node.Name + "`"
	}
	for _, taint := range node.Spec.Taints {
		if taint.Effect != corev1.TaintEffectPreferNoSchedule && !slices.Contains(mirroredTaints, taint.Key) && !tolerates(taint) {
			return "has the taint " + taint.ToString(), "remove the taint, or add a toleration to the pod template"
		}
	}
	if !kube.TakesPods(&corev1.Node{ObjectMeta: node.ObjectMeta}, spec) {
		return "does not match the node selector or node affinity", "correct the node's labels or the pod template"
	}
	return "", ""
}
