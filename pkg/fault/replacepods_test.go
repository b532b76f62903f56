package fault

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// cutOffPod returns a partition of vault-0 that Chaos Mesh fails to undo, and the pod. waits is its container's waiting
// reason, if any.
func cutOffPod(waits string) (*v1alpha1.NetworkChaos, *corev1.Pod) {
	cut := &v1alpha1.NetworkChaos{ObjectMeta: labelled("cut", ofARun)}
	cut.Finalizers = []string{"chaos-mesh/records"}
	cut.Status.Experiment.Records = []*v1alpha1.Record{{
		Id: "vault/vault-0", Phase: "Injected/Wait",
		Events: []v1alpha1.RecordEvent{{Type: v1alpha1.TypeFailed, Operation: v1alpha1.Recover, Message: "container is not running"}},
	}}
	status := corev1.ContainerStatus{Name: "vault"}
	if waits != "" {
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: waits}
	}
	pod := claimedPod("vault-0")
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	return cut, pod
}

// claimedPod returns a StatefulSet pod with a PVC.
func claimedPod(name string) *corev1.Pod {
	pod := ownedPod(name, "StatefulSet")
	pod.Spec.Volumes = []corev1.Volume{{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}
	return pod
}

// stuckSoon shortens the timeouts for Chaos Mesh and for replacement pods.
func stuckSoon(t *testing.T) {
	t.Helper()
	oldStrip, oldSuccessor := stripAfter, successorTimeout
	stripAfter, successorTimeout = 2*pollEvery, 2*pollEvery
	t.Cleanup(func() { stripAfter, successorTimeout = oldStrip, oldSuccessor })
}

// replacing fakes a StatefulSet that recreates a pod immediately, with the given readiness. It records deleted pods.
func replacing(isReady corev1.ConditionStatus, deleted *[]string) interceptor.Funcs {
	return interceptor.Funcs{Delete: func(ctx context.Context, client ctrl.WithWatch, object ctrl.Object, options ...ctrl.DeleteOption) error {
		if err := client.Delete(ctx, object, options...); err != nil {
			return err
		}
		old, isPod := object.(*corev1.Pod)
		if !isPod {
			return nil
		}
		*deleted = append(*deleted, old.Name)
		next := claimedPod(old.Name)
		next.UID, next.CreationTimestamp = old.UID+"-next", metav1.Now()
		next.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: isReady}}
		return client.Create(ctx, next)
	}}
}

// sharingPods makes the two fake clients of an Env delete the same pods.
func sharingPods(t *testing.T, env *Env) *Env {
	env.Client.(*fake.Clientset).PrependReactor("delete", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, env.Chaos.Delete(t.Context(), claimedPod(action.(k8stesting.DeleteAction).GetName()))
	})
	return env
}

// partitionOf returns a partition of the first pod from the others that Chaos Mesh does not undo.
func partitionOf(name string, pods ...string) *v1alpha1.NetworkChaos {
	cut := &v1alpha1.NetworkChaos{ObjectMeta: labelled(name, ofARun), Spec: v1alpha1.NetworkChaosSpec{Action: v1alpha1.PartitionAction}}
	cut.Finalizers = []string{"chaos-mesh/records"}
	for i, pod := range pods {
		key := ".Target"
		if i == 0 {
			key = "."
		}
		cut.Status.Experiment.Records = append(cut.Status.Experiment.Records, &v1alpha1.Record{Id: "vault/" + pod, SelectorKey: key, Phase: v1alpha1.Injected})
	}
	return cut
}

func refOf(object ctrl.Object) Ref {
	return Ref{Kind: v1alpha1.KindNetworkChaos, Namespace: object.GetNamespace(), Name: object.GetName()}
}

// Without Chaos Mesh, only pods that are still partitioned are replaced, and never a pod that has no controller or
// would lose its data.
func TestPodsReplacedForAStuckPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuckSoon(t)
		hooked := func(output string, _ kube.Command) (string, error) {
			if output != saveScript {
				return "", nil
			}
			return saved, nil
		}
		none := func(string, kube.Command) (string, error) { return "", nil }
		noVolume := func(p *corev1.Pod) { p.Spec.Volumes = nil }
		justReplaced := func(name string) func(*corev1.Pod) {
			return func(p *corev1.Pod) {
				if p.Name == name {
					p.CreationTimestamp = metav1.Now()
				}
			}
		}
		for name, c := range map[string]struct {
			rules    func(string, kube.Command) (string, error)
			edit     func(*corev1.Pod)
			ready    corev1.ConditionStatus
			want     []string // deleted pods
			wantText string   // part of the error; with errStripped the object is gone
			other    bool     // Chaos Mesh has undone the side of the first pod
			away     bool     // the data is stored outside the pods
		}{
			"cut off":                      {rules: hooked, ready: corev1.ConditionTrue, want: []string{"vault-0"}, wantText: errStripped.Error()},
			"the node cannot be queried":   {rules: func(string, kube.Command) (string, error) { return "", errors.New("no daemon") }, ready: corev1.ConditionTrue, want: []string{"vault-0"}, wantText: errStripped.Error()},
			"connected again":              {rules: none, ready: corev1.ConditionTrue, wantText: errStripped.Error()},
			"undone on one side only":      {rules: hooked, ready: corev1.ConditionTrue, want: []string{"vault-0"}, wantText: errStripped.Error(), other: true},
			"on neither":                   {rules: none, ready: corev1.ConditionTrue, wantText: errStripped.Error(), other: true},
			"the replacement is not Ready": {rules: hooked, ready: corev1.ConditionFalse, want: []string{"vault-0"}, wantText: "not Ready yet"},
			"another pod is not Ready":     {rules: hooked, edit: justReplaced("vault-1"), ready: corev1.ConditionTrue, wantText: "until vault/vault-1 is Ready"},
			"data in the pod":              {rules: hooked, edit: noVolume, ready: corev1.ConditionTrue, wantText: "has no PVC"},
			"data elsewhere":               {rules: hooked, edit: noVolume, ready: corev1.ConditionTrue, want: []string{"vault-0"}, wantText: errStripped.Error(), away: true},
			"no controller":                {rules: hooked, edit: func(p *corev1.Pod) { p.OwnerReferences = nil }, ready: corev1.ConditionTrue, wantText: "no controller"},
		} {
			env, cut := aCluster(t, c.rules, runningVault("vault-1"), runningVault("vault-2")), partitionOf("cut", "vault-0", "vault-1", "vault-2")
			env.DataElsewhere = c.away
			if c.other {
				cut.Status.Experiment.Records[0].Phase = v1alpha1.NotInjected
			}
			objects, deleted := []ctrl.Object{cut}, []string(nil)
			for _, record := range cut.Status.Experiment.Records {
				pod := claimedPod(strings.TrimPrefix(record.Id, "vault/"))
				pod.Status = runningVault(pod.Name).Status
				if c.edit != nil {
					c.edit(pod)
				}
				objects = append(objects, pod)
			}
			env.Chaos = ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(objects...).WithInterceptorFuncs(replacing(c.ready, &deleted)).Build()
			err := sharingPods(t, env).remove(t.Context(), cut, refOf(cut))
			if err == nil || !strings.Contains(err.Error(), c.wantText) || !slices.Equal(deleted, c.want) {
				t.Errorf("%s: %v with %v replaced, want %q with %v", name, err, deleted, c.wantText, c.want)
			}
			left := env.Chaos.Get(t.Context(), ctrl.ObjectKeyFromObject(cut), cut)
			if errors.Is(err, errStripped) != apierrors.IsNotFound(left) {
				t.Errorf("%s: after %v reading the object returns %v; want it kept for Chaos Mesh, unless it was removed by force", name, err, left)
			}
		}
	})
}

// An API server outage while Chaos Mesh undoes a partition must not cause a pod to be replaced.
func TestAPIServerOutageReplacesNoPod(t *testing.T) {
	stuckSoon(t)
	for name, back := range map[string]bool{"silent": false, "back in the end": true} {
		cut, until := partitionOf("cut", "vault-0"), time.Now().Add(stripAfter)
		cut.Finalizers = nil // deleted immediately
		var deleted []string
		funcs := replacing(corev1.ConditionTrue, &deleted)
		funcs.Get = func(ctx context.Context, client ctrl.WithWatch, key ctrl.ObjectKey, object ctrl.Object, options ...ctrl.GetOption) error {
			if back && time.Now().After(until) {
				return client.Get(ctx, key, object, options...)
			}
			return apierrors.NewTimeoutError("etcd is slow", 1)
		}
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(cut, claimedPod("vault-0")).WithInterceptorFuncs(funcs).Build()
		err := sharingPods(t, &Env{Client: fake.NewClientset(), Chaos: chaos}).remove(t.Context(), cut, refOf(cut))
		if (err == nil) != back || errors.Is(err, errStripped) || len(deleted) > 0 {
			t.Errorf("%s: %v with %v replaced, want none", name, err, deleted)
		}
	}
}

// Every pod but the last has its own partition object, and all are undone concurrently.
func TestPodsWithoutQuorumAreReplacedOneAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuckSoon(t)
		for isReady, want := range map[corev1.ConditionStatus][]string{corev1.ConditionTrue: {"vault-0", "vault-1"}, corev1.ConditionFalse: {"vault-0"}} {
			cuts := []*v1alpha1.NetworkChaos{partitionOf("a", "vault-0", "vault-1", "vault-2"), partitionOf("b", "vault-1", "vault-2")}
			var deleted []string
			env := &Env{Client: fake.NewClientset(), Chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(
				cuts[0], cuts[1], claimedPod("vault-0"), claimedPod("vault-1"), claimedPod("vault-2"),
			).WithInterceptorFuncs(replacing(isReady, &deleted)).Build()}
			sharingPods(t, env)
			lost := &quorumLost{}
			for _, cut := range cuts {
				lost.partitions = append(lost.partitions, &partitioned{chaosObject: &chaosObject{env: env, object: cut, ref: refOf(cut)}})
			}
			if err := lost.Recover(t.Context()); err == nil || !slices.Equal(deleted, want) {
				t.Errorf("with the next pods Ready %s: %v with %v replaced, want %v", isReady, err, deleted, want)
			}
		}
	})
}

// letsGo fakes Chaos Mesh up to 2.8, which removes a partition's finalizer once the pod is gone.
var letsGo = interceptor.Funcs{
	Delete: func(ctx context.Context, client ctrl.WithWatch, object ctrl.Object, options ...ctrl.DeleteOption) error {
		err := client.Delete(ctx, object, options...)
		if _, pod := object.(*corev1.Pod); !pod || err != nil {
			return err
		}
		var cut v1alpha1.NetworkChaos
		if err := client.Get(ctx, ctrl.ObjectKey{Namespace: "vault", Name: "cut"}, &cut); err != nil {
			return err
		}
		cut.Finalizers = nil
		return client.Update(ctx, &cut)
	},
}

// Replacing the pod, which serves no clients, avoids a forced removal that would leave the trial without a result.
func TestAPartitionOfAPodInBackOffIsUndone(t *testing.T) {
	cut, pod := cutOffPod(backOff)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(cut, pod).WithInterceptorFuncs(letsGo).Build()
	if err := sharingPods(t, &Env{Client: fake.NewClientset(), Chaos: chaos}).remove(t.Context(), cut, refOf(cut)); err != nil {
		t.Errorf("%v, want it undone", err)
	}
}

// A running pod is not replaced until Chaos Mesh's time to undo the partition is up.
func TestOnlyPodsInBackOffAreReplacedForTheirPartition(t *testing.T) {
	cut, pod := cutOffPod("")
	var deleted []string
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(cut, pod).WithInterceptorFuncs(replacing(corev1.ConditionTrue, &deleted)).Build()
	if (&Env{Chaos: chaos}).replaceStuck(t.Context(), cut); len(deleted) > 0 {
		t.Errorf("%v was replaced before Chaos Mesh had its time", deleted)
	}
}
