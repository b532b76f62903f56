package stack

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// roll is a fake cluster with a StatefulSet and its pods.
type roll struct {
	*fake.Clientset
	changes kube.Changes // of the StatefulSet
	applied int          // the number of Apply calls with the OnDelete strategy
	heals   bool         // a deleted pod is recreated ready
	finding error        // of lint
}

func rolling(t *testing.T, changes kube.Changes, down ...string) *roll {
	t.Helper()
	set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
	set.Status.CurrentRevision, set.Status.UpdateRevision = "2", "2"
	objects := []runtime.Object{set}
	for _, name := range []string{"vault-0", "vault-1", "vault-2"} {
		objects = append(objects, vaultPod(name, !slices.Contains(down, name)))
	}
	r := &roll{Clientset: client("", objects...), changes: changes, heals: true}
	r.PrependReactor("delete", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if r.applied == 0 {
			t.Error("a pod was deleted before the new template was applied")
		}
		name := action.(clienttesting.DeleteAction).GetName()
		pod := vaultPod(name, r.heals)
		pod.Labels[appsv1.ControllerRevisionHashLabelKey] = "2"
		return true, nil, r.Tracker().Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, "vault")
	})
	return r
}

func (r *roll) faults() *fault.Env {
	return &fault.Env{Client: r, Namespace: "vault", Container: "vault", Upgrading: true, Gates: r.gates}
}

func (r *roll) gates(context.Context, fault.GateScope) error { return r.finding }

func (r *roll) Plan(context.Context, kube.Objects) (kube.Changes, error) { return r.changes, nil }

func (r *roll) Apply(_ context.Context, objects kube.Objects) error {
	kind, _, err := unstructured.NestedString(objects.Find("StatefulSet", statefulSetName).Object, "spec", "updateStrategy", "type")
	if kind != "OnDelete" {
		return errors.New("the controller was let loose: " + kind)
	}
	r.applied++
	return err
}

// deleted returns the names of the deleted pods.
func (r *roll) deleted() string {
	var names []string
	for _, action := range r.Actions() {
		if d, ok := action.(clienttesting.DeleteAction); ok && action.GetResource().Resource == "pods" {
			names = append(names, d.GetName())
		}
	}
	return strings.Join(names, " ")
}

func vaultPod(name string, ready bool) *corev1.Pod {
	pod := &corev1.Pod{Name: name, Namespace: "vault",
		Labels: map[string]string{"app.kubernetes.io/name": "vault", "app.kubernetes.io/instance": "vault", "component": "server"}}
	if name == "vault-2" {
		pod.Labels[labelActive] = "true"
	}
	if ready {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	} else {
		pod.Status.Phase = corev1.PodPending
	}
	return pod
}

// newImage is a StatefulSet change that replaces the pods.
var newImage = kube.Changes{{Action: kube.Update, Fields: []kube.Field{{Path: "spec.template.spec.containers[vault].image"}}}}

func TestUnavailablePodIsReplacedFirstAndActivePodLast(t *testing.T) {
	objects := rendered(t)
	other := kube.Changes{{Action: kube.Update, Fields: []kube.Field{{Path: "spec.replicas"}}}}
	for name, c := range map[string]struct {
		changes kube.Changes
		down    []string
		want    string
	}{
		"all are ready":                 {newImage, nil, "vault-1 vault-0 vault-2"},
		"the active pod is down":        {newImage, []string{"vault-2"}, "vault-2 vault-1 vault-0"},
		"quorum is already lost":        {newImage, []string{"vault-0", "vault-1"}, "vault-1 vault-0"},
		"nothing is replaced":           {other, []string{"vault-0"}, ""},
		"vault-0 is down":               {newImage, []string{"vault-0"}, "vault-0 vault-1 vault-2"},
		"vault-1 is down":               {newImage, []string{"vault-1"}, "vault-1 vault-0 vault-2"},
		"a webhook rejects the dry run": {kube.Changes{{Action: kube.Update}}, []string{"vault-1"}, "vault-1 vault-0 vault-2"},
		"the StatefulSet is recreated":  {kube.Changes{{Action: kube.Remake}}, []string{"vault-1"}, "vault-1 vault-0 vault-2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			r := rolling(t, c.changes, c.down...)
			if err := replacePods(t.Context(), r.faults(), r, objects, 0); err != nil || r.deleted() != c.want {
				t.Errorf("%s: deleted %q, want %q (%v)", name, r.deleted(), c.want, err)
			}
			if took := time.Since(start); (c.want == "" || len(c.down) != 1) != (took == 0) || took > restartGrace+readyPoll {
				t.Errorf("%s: decided after %s", name, took)
			}
		})
	}
	if kind, _, _ := unstructured.NestedString(objects.Find("StatefulSet", statefulSetName).Object, "spec", "updateStrategy", "type"); kind != "RollingUpdate" {
		t.Errorf("the final objects have the strategy %s", kind)
	}
}

func TestRolloutStopsIfTheReplacementIsNotReady(t *testing.T) {
	objects := rendered(t)
	synctest.Test(t, func(t *testing.T) {
		r := rolling(t, newImage, "vault-0")
		r.heals = false
		err := replacePods(t.Context(), r.faults(), r, objects, 0)
		if err == nil || !strings.Contains(err.Error(), "kubectl --context CONTEXT -n vault describe pod vault-0") || r.deleted() != "vault-0" {
			t.Errorf("deleted %q: %v", r.deleted(), err)
		}
	})
}

// The template is already up to date, but the pods are not.
func TestInterruptedDeploymentCountsAsARollout(t *testing.T) {
	objects := rendered(t)
	synctest.Test(t, func(t *testing.T) {
		r := rolling(t, nil, "vault-0")
		set, err := r.AppsV1().StatefulSets("vault").Get(t.Context(), statefulSetName, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		set.Status.CurrentRevision, set.Status.UpdateRevision = "1", "2"
		if _, err := r.AppsV1().StatefulSets("vault").UpdateStatus(t.Context(), set, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := replacePods(t.Context(), r.faults(), r, objects, 0); err != nil || r.deleted() != "vault-0 vault-1 vault-2" {
			t.Errorf("deleted %q (%v)", r.deleted(), err)
		}
	})
}

// A change was synced from Git and then reverted, so the revisions are equal although the pods are outdated.
func TestOutdatedPodsOfAnOnDeleteStatefulSetAreReplacedInOrder(t *testing.T) {
	objects := rendered(t)
	synctest.Test(t, func(t *testing.T) {
		r := rolling(t, nil, "vault-0")
		set, err := r.AppsV1().StatefulSets("vault").Get(t.Context(), statefulSetName, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		if _, err := r.AppsV1().StatefulSets("vault").Update(t.Context(), set, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := replacePods(t.Context(), r.faults(), r, objects, 0); err != nil {
			t.Fatal(err)
		}
		if got, want := r.deleted(), "vault-0 vault-1 vault-2"; got != want {
			t.Errorf("deleted %q, want %q", got, want)
		}
	})
}

func TestRolloutWaitsForARestartingPod(t *testing.T) {
	objects := rendered(t)
	synctest.Test(t, func(t *testing.T) {
		r := rolling(t, newImage, "vault-0")
		go func() {
			time.Sleep(restartGrace / 2)
			if _, err := r.CoreV1().Pods("vault").UpdateStatus(t.Context(), vaultPod("vault-0", true), metav1.UpdateOptions{}); err != nil {
				t.Error(err)
			}
		}()
		if err := replacePods(t.Context(), r.faults(), r, objects, 0); err != nil || r.deleted() != "vault-1 vault-0 vault-2" {
			t.Errorf("deleted %q (%v)", r.deleted(), err)
		}
	})
}

func TestAFirstDeploymentReplacesNothing(t *testing.T) {
	if err := replacePods(t.Context(), &fault.Env{Client: client("")}, nil, rendered(t), 0); err != nil {
		t.Error(err)
	}
}

func TestControllerReplacesThePodsWithoutPermissionToDelete(t *testing.T) {
	for _, down := range [][]string{nil, {"vault-0", "vault-1"}} {
		r := rolling(t, newImage, down...)
		r.PrependReactor("delete", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(corev1.Resource("pods"), "vault-1", errors.New("denied"))
		})
		err := replacePods(t.Context(), r.faults(), r, rendered(t), 0)
		if err != nil {
			t.Errorf("with %v down: %v", down, err)
		}
	}
}

func TestHaltStopsADeploymentButNotARepair(t *testing.T) {
	objects := rendered(t)
	for name, c := range map[string]struct {
		down    []string
		deleted string
		applied int
		want    error
	}{
		"healthy":         {nil, "", 0, fault.ErrStopped},
		"one pod is down": {[]string{"vault-0"}, "vault-0", 1, fault.ErrStopped},
		"two are down":    {[]string{"vault-0", "vault-1"}, "vault-1 vault-0", 1, fault.ErrStopped},
		"all are down":    {[]string{"vault-0", "vault-1", "vault-2"}, "vault-2 vault-1 vault-0", 1, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := rolling(t, newImage, c.down...)
			halt := &corev1.ConfigMap{Namespace: "vault", Name: "vaultproof-halt"}
			if err := r.Tracker().Add(halt); err != nil {
				t.Fatal(err)
			}
			err := replacePods(t.Context(), r.faults(), r, objects, 0)
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			if r.deleted() != c.deleted {
				t.Errorf("%s: deleted %q, want %q", name, r.deleted(), c.deleted)
			}
			if r.applied != c.applied {
				t.Errorf("%s: applied the objects %d times, want %d", name, r.applied, c.applied)
			}
		})
	}
}

func TestFindingStopsADeploymentBeforeItsFirstPod(t *testing.T) {
	r := rolling(t, newImage)
	r.finding = errors.New("the NetworkPolicies block the API server")
	if err := replacePods(t.Context(), r.faults(), r, rendered(t), 0); !errors.Is(err, r.finding) {
		t.Errorf("got %v, want the finding", err)
	}
	if r.deleted() != "" {
		t.Errorf("deleted %q", r.deleted())
	}
}
