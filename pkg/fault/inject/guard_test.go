package inject

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// undoWithin is the documented time from a stop condition to the undo.
const undoWithin = 10 * time.Second

// guarded is a Vault with three pods, each on a node of the same name.
type guarded struct {
	Gomega
	ctx    context.Context
	client *fake.Clientset
	env    *fault.Env
	log    *timeline.Log
	guard  *Guard
	// network responds to the commands in the pods.
	network *network

	undone, lostWrite, accepted, kubeletDown, apiDown atomic.Bool
}

func withGuard(t *testing.T, name string, test func(*guarded)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			v := &guarded{Gomega: NewWithT(t), ctx: t.Context(), client: fake.NewClientset(), log: timeline.New(nil)}
			v.network = fakeNetwork(t)
			v.env = &fault.Env{Client: v.client, Namespace: "vault", RunID: "run"}
			v.client.PrependReactor("*", "*", func(a k8stesting.Action) (bool, runtime.Object, error) {
				down := v.apiDown.Load() || a.GetSubresource() == "log" && v.kubeletDown.Load()
				return down, nil, apierrors.NewInternalError(errors.New("no route to host"))
			})
			v.log.Append(timeline.Event{Kind: timeline.Bound, Subject: timeline.BoundSealed, Value: "20s"})
			for n := range 3 {
				v.addPod(fmt.Sprintf("vault-%d", n))
			}
			claim, err := v.env.Claim(v.ctx)
			v.Expect(err).NotTo(HaveOccurred())
			defer func() { _ = claim.Release(v.ctx) }() // one case deletes the Lease
			v.guard = StartGuard(v.ctx, GuardOptions{
				Vault: &target.Target{Client: v.client, Namespace: "vault", Container: "vault", Selector: labels.Everything()},
				Env:   v.env, Log: v.log, Claim: claim,
				Promises: &Promises{History: v.history, Accepted: func(report.Promise) bool { return v.accepted.Load() }},
			})
			defer v.guard.Close()
			test(v)
		})
	})
}

func (v *guarded) addPod(name string) {
	pod := &corev1.Pod{Namespace: "vault", Name: name, UID: types.UID(name)}
	pod.Spec.NodeName = name
	pod.Status.PodIP = addressOf(name)
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: "vault", ContainerID: name, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}
	node := &corev1.Node{Name: name}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	v.Expect(errors.Join(v.client.Tracker().Add(pod), v.client.Tracker().Add(node))).To(Succeed())
	v.log.Append(timeline.Event{Kind: timeline.Process, Subject: name, Value: name})
	v.report(name, "unsealed")
}

func (v *guarded) history() []history.Op {
	first := history.Op{Kind: history.Write, Key: "k", Value: "first", Version: 1, Outcome: history.OK}
	second := history.Op{Kind: history.Write, Key: "k", Value: "second", Version: 2, Outcome: history.OK}
	if v.lostWrite.Load() {
		second.Version = 1
	}
	return []history.Op{first, second}
}

func (v *guarded) report(pod string, seals ...string) {
	for _, seal := range seals {
		v.log.Append(timeline.Event{Kind: timeline.Seal, Subject: pod, Value: seal})
	}
}

func (v *guarded) edit(name string, change func(*corev1.Pod)) {
	pod, err := v.client.CoreV1().Pods("vault").Get(v.ctx, name, metav1.GetOptions{})
	v.Expect(err).NotTo(HaveOccurred())
	change(pod)
	v.Expect(v.client.Tracker().Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, "vault")).To(Succeed())
}

func (v *guarded) replace(pod string) { v.edit(pod, func(p *corev1.Pod) { p.UID += "-next" }) }

func (v *guarded) crash(pod string) {
	v.edit(pod, func(p *corev1.Pod) { p.Status.ContainerStatuses[0].ContainerID += "-next" })
}

func (v *guarded) powerOff(pod string) {
	v.kubeletDown.Store(true)
	v.report(pod, "unreachable")
}

// declaring has the declarations of another fault, and changes nothing.
type declaring struct {
	*fault.Func
	declared fault.Fault
}

func (d declaring) Unwrap() fault.Fault { return d.declared }

func (v *guarded) sequence(declared fault.Fault) *Sequence {
	f := &fault.Func{Name: declared.Kind(), Of: declared.Target(), Do: func(context.Context) (string, error) { return "done", nil }}
	f.Undo = func(ctx context.Context) error {
		v.undone.Store(ctx.Err() == nil)
		return ctx.Err()
	}
	return &Sequence{Fault: declaring{f, declared}, Env: v.env, Guard: v.guard, Log: v.log}
}

// complete injects a fault, applies its effect and undoes it.
func (v *guarded) complete(f fault.Fault, effect func()) {
	s := v.sequence(f)
	v.Expect(s.Start(v.ctx)).To(Succeed())
	effect()
	v.Expect(s.Undo(v.ctx)).To(Succeed())
}

var partitionOfFirst = &fault.ZonePartition{Inside: []string{"vault-0"}}

func TestStopUndoesTheFaultAndRefusesTheNext(t *testing.T) {
	for name, c := range map[string]struct {
		event     func(*guarded)
		condition Condition
		reason    string
	}{
		"eviction": {func(v *guarded) {
			v.report("vault-1", "sealed")
			v.edit("vault-1", func(p *corev1.Pod) { p.DeletionTimestamp = new(metav1.Now()) })
		}, PodLost, "deleted or evicted pod vault-1"},
		"eviction by the kubelet": {func(v *guarded) {
			v.edit("vault-1", func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed })
		}, PodLost, "deleted or evicted pod vault-1"},
		"replacement between two polls":   {func(v *guarded) { v.replace("vault-2") }, PodLost, "pod vault-2"},
		"deletion of the partitioned pod": {func(v *guarded) { v.replace("vault-0") }, PodLost, "pod vault-0"},
		"node failure that Kubernetes has not reported": {
			func(v *guarded) { v.powerOff("vault-1") }, PodLost, "node vault-1 of pod vault-1",
		},
		"deleted node": {func(v *guarded) {
			v.edit("vault-1", func(p *corev1.Pod) { p.Status.Conditions = nil })
			v.Expect(v.client.CoreV1().Nodes().Delete(v.ctx, "vault-1", metav1.DeleteOptions{})).To(Succeed())
		}, PodLost, "node vault-1 of pod vault-1"},
		"crash": {func(v *guarded) {
			v.report("vault-1", "unreachable")
			time.Sleep(3 * time.Second)
			v.crash("vault-1")
		}, PodFailed, "vault-1 crashed during pod-partition of vault-0"},
		"brief seal": {func(v *guarded) { v.report("vault-2", "sealed", "unsealed") }, PodFailed, "vault-2 sealed"},
		"lost write": {func(v *guarded) { v.lostWrite.Store(true) }, Violated, "lost an acknowledged write"},
		"halt": {func(v *guarded) {
			halt := &corev1.ConfigMap{Namespace: "vault", Name: "vaultproof-halt"}
			halt.Data = map[string]string{"reason": "incident\n42"}
			v.Expect(v.client.Tracker().Add(halt)).To(Succeed())
		}, Halted, `("incident\n42"); to permit runs again: kubectl --context CONTEXT -n vault delete configmap vaultproof-halt`},
		"deleted Lease": {func(v *guarded) {
			v.Expect(v.client.CoordinationV1().Leases("vault").Delete(v.ctx, "vaultproof-run", metav1.DeleteOptions{})).To(Succeed())
		}, LeaseLost, "Lease"},
	} {
		withGuard(t, name, func(v *guarded) {
			ctx, release := v.guard.Bind(v.ctx)
			defer release()
			v.Expect(v.sequence(partitionOfFirst).Start(ctx)).To(Succeed())
			c.event(v)
			time.Sleep(undoWithin) // as a user's function does that ignores its context

			v.Expect(v.undone.Load()).To(BeTrue())
			v.Expect(context.Cause(ctx)).To(MatchError(ContainSubstring(c.reason)))
			v.Expect(v.guard.Stopped().Condition).To(Equal(c.condition))
			next := v.sequence(partitionOfFirst)
			v.Expect(next.Start(v.ctx)).To(MatchError(fault.ErrStopped))
			v.Expect(next.At).To(BeZero())
		})
	}
}

func TestConsequencesOfTheFaultDoNotStopTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		fault fault.Fault
		event func(*guarded)
	}{
		"deletion":                              {&fault.PodDelete{Pod: "vault-1"}, func(v *guarded) { v.replace("vault-1") }},
		"drain":                                 {&fault.NodeDrain{Node: "vault-1"}, func(v *guarded) { v.replace("vault-1") }},
		"power-off":                             {&fault.PowerOff{Node: "vault-1"}, func(v *guarded) { v.powerOff("vault-1") }},
		"liveness probe of the partitioned pod": {partitionOfFirst, func(v *guarded) { v.crash("vault-0") }},
		"successor that loads its mounts":       {partitionOfFirst, func(v *guarded) { v.report("vault-1", "unreachable") }},
		"fault with unknown effects":            {&fault.Func{}, func(v *guarded) { v.crash("vault-2") }},
		"announced deletion": {partitionOfFirst, func(v *guarded) {
			v.Expect(v.env.RecordDeletion(v.ctx, func(p corev1.Pod) bool { return p.Name == "vault-2" })).To(Succeed())
			v.replace("vault-2")
		}},
		"restart during a longer fault": {&fault.CustodyOutage{}, func(v *guarded) {
			v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.replace("vault-1") })
			time.Sleep(2 * statusLag)
			v.complete(&fault.PodDelete{Pod: "vault-2"}, func() { v.replace("vault-2") })
			time.Sleep(2 * statusLag)
			v.crash("vault-1")
		}},
	} {
		withGuard(t, name, func(v *guarded) {
			v.complete(c.fault, func() {
				c.event(v)
				time.Sleep(undoWithin)
			})
			time.Sleep(undoWithin)
			v.Expect(v.guard.Check(v.ctx)).To(Succeed())
		})
	}
}

func TestDeletionsAroundFaults(t *testing.T) {
	withGuard(t, "the pod of an earlier fault is watched again", func(v *guarded) {
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.replace("vault-1") })
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(Succeed())
		v.replace("vault-1")
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrStopped))
	})
	withGuard(t, "all pods are watched again once they have recovered", func(v *guarded) {
		v.complete(&fault.AllPodsDelete{Pods: []string{"vault-0", "vault-1", "vault-2"}}, func() { v.replace("vault-1") })
		v.guard.recovered(v.ctx)
		v.replace("vault-1")
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrPodLost))
	})
	withGuard(t, "another pod crashes while the first restarted pod recovers", func(v *guarded) {
		v.guard.AllowDeletions()()
		defer v.guard.Recovering()()
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.replace("vault-1") })
		v.crash("vault-0")
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrOtherPodFailed))
	})
	withGuard(t, "an eviction between two faults stops the run", func(v *guarded) {
		v.complete(partitionOfFirst, func() {})
		v.replace("vault-1")
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrStopped))
	})
	withGuard(t, "a user's code may delete pods between two faults", func(v *guarded) {
		v.complete(partitionOfFirst, func() {})
		done := v.guard.AllowDeletions()
		v.replace("vault-1")
		time.Sleep(undoWithin)
		v.replace("vault-2")
		done()
		v.Expect(v.guard.Check(v.ctx)).To(Succeed())
	})
}

func TestLateUnseal(t *testing.T) {
	rescue := func(v *guarded) {
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.report("vault-1", "unreachable", "sealed") })
		time.Sleep(35 * time.Second)
		v.report("vault-1", "unsealed")
	}
	withGuard(t, "a rescue by an operator permits no further fault", func(v *guarded) {
		rescue(v)
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(MatchError(ContainSubstring("vault-1 stayed sealed")))
	})
	withGuard(t, "an accepted finding permits further faults", func(v *guarded) {
		v.accepted.Store(true)
		rescue(v)
		v.Expect(v.guard.Check(v.ctx)).To(Succeed())
	})
	withGuard(t, "a repair is permitted", func(v *guarded) {
		rescue(v)
		v.Expect(v.guard.Repair(func() error { return v.guard.Check(v.ctx) })).To(Succeed())
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrStopped))
	})
}

func TestUnreadableConditions(t *testing.T) {
	withGuard(t, "no fault starts until they can be read", func(v *guarded) {
		v.apiDown.Store(true)
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(MatchError(ContainSubstring("cannot determine")))
		v.apiDown.Store(false)
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(Succeed())
	})
}

func TestAnUndoneFaultIsNotUndoneAgainByAStop(t *testing.T) {
	withGuard(t, "its callback is removed", func(v *guarded) {
		s := v.sequence(partitionOfFirst)
		v.Expect(s.Start(v.ctx)).To(Succeed())
		v.Expect(s.Undo(v.ctx)).To(Succeed())
		v.Expect(s.cancelStop()).To(BeFalse())
	})
}

// inSteps is a combination, whose parts announce their own pods.
type inSteps struct{ *fault.Func }

func (inSteps) Stepwise() {}

func TestThePodOfAnEarlierStepIsWatchedAgain(t *testing.T) {
	withGuard(t, "during the next step", func(v *guarded) {
		end, err := v.guard.Begin(v.ctx, inSteps{&fault.Func{}})
		v.Expect(err).NotTo(HaveOccurred())
		defer end()
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.replace("vault-1") })
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(Succeed())
		v.replace("vault-1")
		v.Expect(v.guard.Check(v.ctx)).To(MatchError(fault.ErrPodLost))
	})
}
