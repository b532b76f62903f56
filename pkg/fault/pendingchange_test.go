package fault

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const runningImage, upgradedImage = "hashicorp/vault:1.21.4", "hashicorp/vault:2.0.1"

// podAndTemplate returns vault-0 and its OnDelete StatefulSet.
func podAndTemplate(running, next string) (*corev1.Pod, *appsv1.StatefulSet) {
	pod := claimedPod("vault-0")
	pod.Spec.Containers = []corev1.Container{{Name: "vault", Image: running, ImagePullPolicy: corev1.PullAlways}}
	pod.Status = runningVault("vault-0").Status
	set := &appsv1.StatefulSet{ObjectMeta: labelled("owner", nil)}
	set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	set.Spec.Template.Spec = *pod.Spec.DeepCopy()
	set.Spec.Template.Spec.Containers[0].Image = next
	return pod, set
}

// changes returns the requests that changed the cluster.
func changes(client *fake.Clientset) (all []k8stesting.Action) {
	for _, action := range client.Actions() {
		if action.GetVerb() != "get" && action.GetVerb() != "list" && !action.Matches("create", "pods") {
			all = append(all, action)
		}
	}
	return all
}

// withPendingImage returns a cluster that accepts dry runs of new pods, and refuses the first evictions.
func withPendingImage(t *testing.T, running, next string, refusals int) (*Env, *fake.Clientset) {
	pod, set := podAndTemplate(running, next)
	lease := &coordinationv1.Lease{Namespace: leaseNamespace, Name: "n"}
	daemon := daemonAt("n")
	daemon.Spec.HostPID, daemon.Spec.Containers = true, []corev1.Container{{Name: "daemon"}}
	client := evictingCluster(t, refusals, pod, set, nodeN(), lease, daemon)
	client.PrependReactor("create", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		return action.GetSubresource() == "", action.(k8stesting.CreateAction).GetObject(), nil
	})
	env := &Env{Client: client, Namespace: "vault", Container: "vault", RunID: "r"}
	env.Chaos = ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(pod).Build()
	env.commands = func(_ context.Context, c kube.Command) (string, error) {
		t.Errorf("a command ran in pod %s", c.Pod)
		return "", errors.New("unexpected command")
	}
	return env, client
}

func TestFaultsDoNotApplyAPendingUpgrade(t *testing.T) {
	env, client := withPendingImage(t, runningImage, upgradedImage, 0)
	power := &plug{off: map[string]bool{}}
	for _, f := range []Fault{
		&PodDelete{Env: env, Pod: "vault-0"},
		&PodDelete{Env: env, Pod: "vault-0", Force: true},
		&AllPodsDelete{Env: env, Pods: []string{"vault-0"}},
		&NodeDrain{Env: env, Node: "n"},
		&PowerOff{Env: env, Node: "n", Power: power},
	} {
		_, err := f.Inject(t.Context())
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), upgradedImage) {
			t.Errorf("%s: got %v, want ErrUnavailable with the new image", f.Kind(), err)
		}
	}
	if got := changes(client); len(got) > 0 {
		t.Errorf("the cluster was changed: %v", got)
	}
	if len(power.off) > 0 {
		t.Error("the node was powered off")
	}
}

func TestContainerRestartsDoNotPullAFloatingTag(t *testing.T) {
	const latest = "hashicorp/vault:latest"
	env, _ := withPendingImage(t, latest, latest, 0)
	for _, f := range []Fault{
		&ProcessKill{Env: env, Pod: "vault-0"},
		&ProcessEnd{Env: env, Pod: "vault-0"},
		&ContainerKill{Env: env, Pod: "vault-0", Container: "vault"},
		&CrashLoop{Env: env, Pod: "vault-0"},
		&DiskFull{Env: env, Pod: "vault-0"},
	} {
		_, err := f.Inject(t.Context())
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "floating tag") {
			t.Errorf("%s: got %v, want ErrUnavailable for the tag", f.Kind(), err)
		}
	}
}

func TestAnUpgradeMayReplaceAPod(t *testing.T) {
	env, client := withPendingImage(t, runningImage, upgradedImage, 0)
	env.Upgrading = true
	if _, err := (&PodDelete{Env: env, Pod: "vault-0"}).Inject(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := changes(client)
	if len(got) != 1 {
		t.Fatalf("got the changes %v, want one deletion", got)
	}
	if uid := *got[0].(k8stesting.DeleteAction).GetDeleteOptions().Preconditions.UID; uid != "uid-of-vault-0" {
		t.Errorf("the deletion requires the UID %q", uid)
	}
}

func TestRecoveryDoesNotApplyAPendingUpgrade(t *testing.T) {
	env, _ := withPendingImage(t, runningImage, upgradedImage, 0)
	env.Container = "" // the journal does not name it
	pod, _ := podAndTemplate(runningImage, upgradedImage)
	err := env.replacePod(t.Context(), pod)
	if err == nil || !strings.Contains(err.Error(), upgradedImage) {
		t.Errorf("got %v, want an error with the new image", err)
	}
	if err := env.Chaos.Get(t.Context(), ctrl.ObjectKeyFromObject(pod), pod); err != nil {
		t.Errorf("the pod was deleted: %v", err)
	}
}

func TestDrainStopsIfTheImageChangesWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env, client := withPendingImage(t, runningImage, runningImage, 2)
		injected, err := (&NodeDrain{Env: env, Node: "n"}).Inject(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the PodDisruptionBudget has refused the eviction
		_, set := podAndTemplate(runningImage, upgradedImage)
		if _, err := client.AppsV1().StatefulSets("vault").Update(t.Context(), set, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		_, err = AwaitWitness(t.Context(), injected)
		if !errors.Is(err, ErrNoWitness) || !strings.Contains(err.Error(), upgradedImage) {
			t.Errorf("got %v, want ErrNoWitness with the new image", err)
		}
		if err := injected.Recover(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestDrainEvictsOnlyThePodThatItListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env, client := withPendingImage(t, runningImage, runningImage, 0)
		injected, err := (&NodeDrain{Env: env, Node: "n"}).Inject(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := AwaitWitness(t.Context(), injected); err != nil {
			t.Error(err)
		}
		for _, action := range client.Actions() {
			if action.GetSubresource() != "eviction" {
				continue
			}
			required := action.(k8stesting.CreateAction).GetObject().(*policyv1.Eviction).DeleteOptions.Preconditions
			if required == nil || *required.UID != "uid-of-vault-0" {
				t.Errorf("an eviction has the preconditions %v", required)
			}
		}
		if err := injected.Recover(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
