package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/kubectl/pkg/drain"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// evictEvery is the retry interval for a refused eviction.
	evictEvery = time.Second
	// evictTimeout bounds all evictions of a drain. A pod that blocks another's eviction is ready again within that
	// time, unless the PodDisruptionBudget allows no disruption at all.
	evictTimeout = 2 * time.Minute
)

// NodeDrain drains a node as for maintenance: it cordons the node, then evicts pods, honoring every
// PodDisruptionBudget. It does not evict DaemonSet pods or delete pods that no controller would replace.
// Like a real drain, it lasts until it is undone. If the run is killed, a watchdog pod uncordons the node.
//
// Other workloads on the node are not affected: only pods in the Env's namespace that match Pods are
// evicted. A nil Pods matches all of them.
type NodeDrain struct {
	Env  *Env
	Node string
	Pods labels.Selector
}

// Kind returns "node-drain".
func (f *NodeDrain) Kind() string { return "node-drain" }

// Target returns the node name.
func (f *NodeDrain) Target() string { return f.Node }

func (f *NodeDrain) Terminates(p corev1.Pod) bool { return p.Spec.NodeName == f.Node }

// Inject records the node in the journal, cordons it, and evicts its pods in the background, because an
// eviction may be refused for a while.
func (f *NodeDrain) Inject(ctx context.Context) (Injected, error) {
	output := &lastMessage{}
	helper := &drain.Helper{
		Ctx: context.WithoutCancel(ctx), Client: f.Env.Client,
		IgnoreAllDaemonSets: true, DeleteEmptyDirData: true, // a deleted pod always loses its emptyDir data
		Force: true, // otherwise a pod without a controller blocks the drain even if it is not evicted
		Out:   io.Discard, ErrOut: output,
		AdditionalFilters: []drain.PodFilter{f.evicts},
	}
	if f.Pods != nil {
		helper.PodSelector = f.Pods.String()
	}
	pods, err := f.evictable(ctx, helper)
	if err != nil {
		return nil, err
	}
	permit, err := f.Env.Decide(ctx, Disruption{Pods: pods, Cordons: true})
	if err != nil {
		return nil, unavailable(err)
	}
	d := &draining{
		fault: f, pods: pods, output: output, evictionsDone: make(chan struct{}),
		ref: Ref{Kind: KindCordon, Name: f.Node},
	}
	for _, pod := range pods {
		if err := f.Env.recordDeletion(ctx, evictTimeout, pod.Name); err != nil {
			return nil, err
		}
	}
	d.cordon = f.Env.watchCordon(ctx, d.ref)
	if err := f.Env.cordon(ctx, d.ref); err != nil {
		return nil, d.cordon.finish(ctx, err)
	}
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.stop = stop
	go func() {
		defer close(d.evictionsDone)
		var evictions sync.WaitGroup
		for i := range pods {
			evictions.Go(func() {
				if err := f.evict(background, permit, &pods[i], output); err != nil && background.Err() == nil {
					fmt.Fprint(output, err)
				}
			})
		}
		evictions.Wait()
	}()
	return d, nil
}

// evict evicts a pod once its PodDisruptionBudget allows that. One that must stop first is then stopped and deleted
// instead. It does not use kubectl's eviction, which could hit the pod's replacement, because it sends no UID.
func (f *NodeDrain) evict(ctx context.Context, permit Permit, pod *corev1.Pod, output io.Writer) error {
	var refusal string
	err := wait.PollUntilContextTimeout(ctx, evictEvery, evictTimeout, true, func(ctx context.Context) (_ bool, err error) {
		if refusal != "" { // the cluster may have changed during the wait
			permit, err = f.Env.Decide(ctx, Disruption{Pods: []corev1.Pod{*pod}, Cordons: true})
		}
		switch {
		case err != nil:
			return false, unavailable(err)
		case f.mustStopFirst(*pod):
			refusal, err = kube.TryEviction(ctx, f.Env.Client, pod)
		default:
			refusal, err = permit.evict(ctx, pod)
		}
		if refusal != "" {
			fmt.Fprintf(output, "evicting pod %s: %s", pod.Name, refusal)
		}
		return refusal == "", kube.IgnoreReplaced(err)
	})
	switch {
	case wait.Interrupted(err) && refusal != "":
		return nil // output has the reason
	case err == nil && f.mustStopFirst(*pod):
		return permit.stopThenDelete(ctx, pod)
	}
	return err
}

// mustStopFirst reports whether a pod runs a Vault that would share its storage with its replacement after an eviction.
func (f *NodeDrain) mustStopFirst(pod corev1.Pod) bool {
	_, vault := kube.ContainerStatus(&pod, f.Env.Container)
	return vault && f.Env.wouldShareStorage(&pod, gracePeriod(&pod))
}

// evicts skips pods in other namespaces, and rejects pods that no controller would replace.
func (f *NodeDrain) evicts(p corev1.Pod) drain.PodDeleteStatus {
	if p.Namespace != f.Env.Namespace {
		return drain.MakePodDeleteStatusSkip()
	}
	owner := metav1.GetControllerOf(&p)
	if !kube.PodEnded(&p) && (owner == nil || owner.Kind == "DaemonSet") { // only an orphaned DaemonSet pod gets here
		return drain.MakePodDeleteStatusWithError("pods that no controller would replace")
	}
	return drain.MakePodDeleteStatusOkay()
}

// evictable lists the pods that a drain would evict. It returns ErrUnavailable if the node cannot be drained.
func (f *NodeDrain) evictable(ctx context.Context, helper *drain.Helper) ([]corev1.Pod, error) {
	node, err := f.Env.Client.CoreV1().Nodes().Get(ctx, f.Node, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading node %s before draining it: %w", f.Node, err)
	}
	if node.Spec.Unschedulable {
		return nil, fmt.Errorf("%w: node %s is already cordoned by another user or controller", ErrUnavailable, f.Node)
	}
	version, err := drain.CheckEvictionSupport(f.Env.Client)
	if err != nil {
		return nil, fmt.Errorf("checking whether the API server supports evictions: %w", err)
	}
	if version.Empty() {
		return nil, fmt.Errorf("%w: the API server does not support %s, and vaultproof does not fall back to deleting pods",
			ErrUnavailable, drain.EvictionSubresource)
	}
	list, problems := helper.GetPodsForDeletion(f.Node)
	if list == nil {
		return nil, fmt.Errorf("listing the pods on node %s: %w", f.Node, errors.Join(problems...))
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("%w: draining node %s would permanently delete pods, and vaultproof does not force a drain: %w",
			ErrUnavailable, f.Node, errors.Join(problems...))
	}
	pods := list.Pods()
	if len(pods) == 0 {
		return nil, fmt.Errorf("%w: there is no pod on node %s to evict", ErrUnavailable, f.Node)
	}
	if err := f.Env.checkNoObserverPods(pods); err != nil {
		return nil, err
	}
	for i := range pods { // a refusal by a PodDisruptionBudget is expected and retried
		if _, err := kube.TryEviction(ctx, f.Env.Client, &pods[i]); apierrors.IsForbidden(err) {
			return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
		} else if err != nil {
			return nil, err
		}
		if f.mustStopFirst(pods[i]) {
			if err := f.Env.expireDeadline(ctx, &pods[i], metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}); err != nil {
				return nil, err
			}
		}
	}
	return pods, nil
}

type draining struct {
	fault         *NodeDrain
	ref           Ref
	cordon        watchedChange
	pods          []corev1.Pod
	output        *lastMessage
	stop          context.CancelFunc
	evictionsDone chan struct{} // closed when the evictions have stopped
}

// Patience covers refused evictions and the longest grace period.
func (d *draining) Patience() time.Duration {
	longest := corev1.DefaultTerminationGracePeriodSeconds * time.Second
	for _, p := range d.pods {
		longest = max(longest, gracePeriod(&p))
	}
	return evictTimeout + longest
}

// Witness waits until the node is unschedulable and none of the evicted pods exists. The API server removes a
// gracefully deleted pod only after its kubelet has confirmed that the containers have stopped.
func (d *draining) Witness(ctx context.Context) (Witness, error) {
	return witnessPoll{diagnostics: func(context.Context) string { return d.output.String() }}.await(ctx, d.observe)
}

func (d *draining) observe(ctx context.Context) (evidence string, drained bool, err error) {
	client := d.fault.Env.Client.CoreV1()
	node, err := client.Nodes().Get(ctx, d.fault.Node, metav1.GetOptions{})
	if err != nil {
		return "", false, fmt.Errorf("reading node %s: %w", d.fault.Node, err)
	}
	now, err := client.Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + d.fault.Node})
	if err != nil {
		return "", false, fmt.Errorf("listing the pods on node %s: %w", d.fault.Node, err)
	}
	evidence, drained = isDrained(node, d.pods, now.Items)
	if drained && slices.ContainsFunc(d.pods, d.fault.mustStopFirst) {
		evidence += stoppedFirst
	}
	return evidence, drained, nil
}

// isDrained reports whether the node is cordoned and none of the evicted pods is still on it.
func isDrained(node *corev1.Node, evicted, now []corev1.Pod) (evidence string, ok bool) {
	if !node.Spec.Unschedulable {
		return fmt.Sprintf("node %s is schedulable", node.Name), false
	}
	var gone, left []string
	for _, p := range evicted {
		name := fmt.Sprintf("%s/%s (UID %s)", p.Namespace, p.Name, p.UID)
		if slices.ContainsFunc(now, func(other corev1.Pod) bool { return other.UID == p.UID }) {
			left = append(left, name)
		} else {
			gone = append(gone, name)
		}
	}
	if len(left) > 0 {
		return fmt.Sprintf("node %s is cordoned and still has %s", node.Name, strings.Join(left, ", ")), false
	}
	return fmt.Sprintf("node %s is unschedulable, and these pods were evicted: %s", node.Name, strings.Join(gone, ", ")), true
}

// Recover stops the evictions and uncordons the node, so that pending pods can be scheduled.
func (d *draining) Recover(ctx context.Context) error {
	d.stop()
	d.cordon.stopHeartbeat()
	select {
	case <-d.evictionsDone:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the evictions on node %s to stop: %w", d.fault.Node, ctx.Err())
	}
	return d.cordon.finish(ctx, d.fault.Env.release(ctx, d.ref))
}

// lastMessage keeps the last error message of a drain. It is safe for concurrent use.
type lastMessage struct {
	mu   sync.Mutex
	text string
}

// Write replaces the stored message.
func (w *lastMessage) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = strings.TrimSpace(string(line))
	return len(line), nil
}

// String returns the message as a suffix for an error.
func (w *lastMessage) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.text == "" {
		return ""
	}
	return "; drain output: " + w.text
}

// checkNoObserverPods returns ErrUnavailable if the pods to be evicted include one of this run's probes, or the pod
// that runs the suites. That pod predates the run and lacks its label, so it is recognized by the host name.
func (e *Env) checkNoObserverPods(pods []corev1.Pod) error {
	host, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("determining which pod vaultproof runs in: %w", err)
	}
	for _, p := range pods {
		run, labeled := p.Labels[runLabel]
		if (labeled && run == e.RunID) || p.Name == host {
			return fmt.Errorf("%w: pod %s/%s of this run is on node %s and would be evicted too: "+
				"run it in a different namespace than Vault", ErrUnavailable, p.Namespace, p.Name, p.Spec.NodeName)
		}
	}
	return nil
}
