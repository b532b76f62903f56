package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Disruption is what [Env.Decide] decides on.
type Disruption struct {
	// Pods are deleted or evicted. With KeepsPods, only their Vault may be stopped.
	Pods      []corev1.Pod
	KeepsPods bool
	// Cordons means that the replacements of Pods cannot start on their nodes for a while.
	Cordons bool
	// Others may be replaced as a side effect or later, so they must be able to return too.
	Others []corev1.Pod
	// Impaired keep running, but may fail a liveness probe.
	Impaired []corev1.Pod
	// InTurn waits until Vault has recovered from the previous disruption, unless a fault is still in effect.
	InTurn bool
	// Repair means that the disruption only undoes damage. Neither a halt nor a gate refuses it.
	Repair bool
}

// GateScope tells [Env.Gates] what to evaluate.
type GateScope struct {
	// ObjectsOnly excludes the state of Vault, because an earlier fault may have changed it.
	ObjectsOnly bool
	// LaterPart means that a fault is still in effect.
	LaterPart bool
	// Outage means that Vault is down until the pods return.
	Outage bool
}

// decisions is the state that the copies of an Env share.
type decisions struct {
	// inEffect counts the faults that have begun and not ended.
	inEffect atomic.Int32
	// announced is set if the gates have permitted a fault that is about to take its first step.
	announced atomic.Pointer[announcement]
}

// sharedState returns a state that is not kept if the Env is a literal, as in a recovery.
func (e *Env) sharedState() *decisions { return cmp.Or(e.decisions, &decisions{}) }

type announcement struct {
	at     time.Time
	outage bool
}

// stepWithin is how soon after its announcement a fault takes its first step. Evaluating the gates again at that step
// would only add to the measured times.
const stepWithin = 2 * time.Second

// Decide is the only decision on whether Vault's pods may be disrupted. It reads the current state of the cluster, so
// call it right before the disruption. The faults of this package do. Its error names the object and the fix. A denied
// request refuses the disruption like any other missing evidence.
func (e *Env) Decide(ctx context.Context, d Disruption) (Permit, error) {
	err := e.checkOnlyPod(ctx, d)
	if err != nil {
		return Permit{}, err
	}
	up := slices.DeleteFunc(slices.Clone(d.Pods), e.isDown)
	if d.Repair || len(up) == 0 && len(d.Pods) > 0 {
		err = e.checkPods(ctx, d.Pods, d.KeepsPods)
	} else {
		err = e.checkDisruption(ctx, d, up)
	}
	if err != nil {
		return Permit{}, WithGrant(err, e.Namespace)
	}
	return Permit{env: e, pods: d.Pods}, nil
}

// checkDisruption takes the slowest steps first, so that the fastest see the latest state.
func (e *Env) checkDisruption(ctx context.Context, d Disruption, up []corev1.Pod) error {
	state := e.sharedState()
	scope := GateScope{ObjectsOnly: true, LaterPart: state.inEffect.Load() > 0, Outage: e.losesService(up)}
	if d.InTurn && !scope.LaterPart && e.Target != nil {
		settled, err := e.awaitTurn(ctx, e.Target, len(up) > 0)
		if err != nil {
			return err
		}
		scope.ObjectsOnly = !settled
	}
	announced := state.announced.Swap(nil)
	if e.Gates != nil && (announced == nil || time.Since(announced.at) > stepWithin || scope.Outage && !announced.outage) {
		if err := e.Gates(ctx, scope); err != nil {
			return err
		}
		announced = &announcement{time.Now(), scope.Outage}
	}
	if !scope.LaterPart {
		if err := e.checkPods(ctx, d.Others, false); err != nil {
			return err
		}
	}
	if err := e.checkPods(ctx, d.Pods, d.KeepsPods); err != nil {
		return err
	}
	if len(d.Pods) > 1 && !d.KeepsPods { // together, they can also swap their nodes
		if err := podspec.CheckLocalData(ctx, e.Client, e.Container, e.ownCordon(ctx), d.Pods...); err != nil {
			return err
		}
	}
	if d.Cordons {
		if err := podspec.CheckDrain(ctx, e.Client, e.Container, d.Pods...); err != nil {
			return err
		}
	}
	if scope.Outage && !d.KeepsPods && !e.Upgrading {
		if err := podspec.CheckHarmless(ctx, e.Client, e.Container, up...); err != nil {
			return err
		}
	}
	if e.Namespace != "" {
		var cluster target.ClusterSelection
		if e.Target != nil {
			cluster = e.Target.Cluster
		}
		if err := checkHalt(ctx, e.Client, cluster, e.Namespace); err != nil {
			return err
		}
	}
	if d.InTurn {
		state.announced.Store(announced)
	}
	return nil
}

// checkPods verifies that the pods would return with their data. It does not predict the node of a pod that is down.
func (e *Env) checkPods(ctx context.Context, pods []corev1.Pod, keepsPods bool) error {
	var err error
	switch {
	case e.Upgrading:
	case keepsPods:
		for _, pod := range pods {
			err = cmp.Or(err, podspec.CheckContainerRestart(ctx, e.Client, e.Container, pod))
		}
	default:
		err = podspec.CheckReplacement(ctx, e.Client, e.Container, pods...)
	}
	if err != nil || keepsPods {
		return err
	}
	for _, pod := range pods {
		if err := podspec.CheckLocalData(ctx, e.Client, e.Container, e.ownCordon(ctx), pod); err != nil {
			return err
		}
	}
	up := slices.DeleteFunc(slices.Clone(pods), e.isDown)
	err = podspec.CheckScheduling(ctx, e.Client, e.Container, e.ownCordon(ctx), up...)
	needsNode := errors.Is(err, podspec.ErrUnschedulable) && !errors.Is(err, podspec.ErrGated)
	if err != nil && !(e.Autoscaled && needsNode) {
		return err
	}
	return podspec.CheckVolumes(ctx, e.Client, pods...)
}

// ownCordon returns a function that reports whether vaultproof will remove a node's cordon.
func (e *Env) ownCordon(ctx context.Context) func(*corev1.Node) bool {
	if e.RunID == "" { // a plan precedes the recovery, which removes the cordons of earlier runs
		return cordonChange(ctx, ofRun).InEffect
	}
	return cordonChange(ctx, e.ofThisRun).InEffect
}

// isDown reports whether Kubernetes shows that a pod neither serves nor votes.
func (e *Env) isDown(pod corev1.Pod) bool {
	unready := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue
	})
	container := cmp.Or(e.Container, target.ProductVault)
	status, started := kube.ContainerStatus(&pod, container)
	stopped := started && status.State.Running == nil || pod.Status.Phase == corev1.PodPending
	// A sidecar, or a probe that fails on standbys, can keep a working pod from being Ready.
	sealed := !status.Ready && podspec.ReadinessOfStandby(pod.Spec, container) == podspec.StandbyReady
	return stopped || unready && sealed
}

// losesService reports whether Vault is down without these pods.
func (e *Env) losesService(pods []corev1.Pod) bool {
	if e.Target == nil || len(pods) == 0 {
		return false
	}
	left := e.Target.Replicas - len(slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool { return !e.ofVault(p) }))
	return left < 1 || !e.DataElsewhere && 2*left <= e.Target.Replicas
}

// ofVault reports whether a pod may belong to the target.
func (e *Env) ofVault(pod corev1.Pod) bool {
	return e.Target == nil || e.Target.Selector == nil || e.Target.Selector.Matches(labels.Set(pod.Labels))
}

// InEffect announces a fault, whose effects the later decisions ignore until end is called. Packages trial and
// vaulttest call it.
func (e *Env) InEffect() (end func()) {
	state := e.sharedState()
	state.inEffect.Add(1)
	return sync.OnceFunc(func() { state.inEffect.Add(-1) })
}

// CheckReplacement is [Env.Decide] for your own fault: call it before you delete or evict a pod. Its error wraps
// ErrUnavailable.
func (e *Env) CheckReplacement(ctx context.Context, pods ...corev1.Pod) error {
	_, err := e.Decide(ctx, Disruption{Pods: pods})
	return unavailable(err)
}

// checkContainerRestart is like CheckReplacement for a fault that can terminate Vault's container, but keeps its pod.
func (e *Env) checkContainerRestart(ctx context.Context, pod *corev1.Pod) error {
	_, err := e.Decide(ctx, Disruption{Pods: []corev1.Pod{*pod}, KeepsPods: true})
	return unavailable(err)
}

// checkReplacementOn is CheckReplacement for the pods on a node.
func (e *Env) checkReplacementOn(ctx context.Context, node string) error {
	list, err := e.Client.CoreV1().Pods(e.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return unavailable(fmt.Errorf("listing the pods on node %s: %w", node, err))
	}
	return e.CheckReplacement(ctx, slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return p.Spec.NodeName != node })...)
}

func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
