package fault

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
)

func TestReplacementRunning(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 5e8, time.UTC)
	running := func(since time.Time) corev1.ContainerState {
		return corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(since)}}
	}
	for name, c := range map[string]struct {
		uid   string
		state corev1.ContainerState
		want  bool
	}{
		"replaced":             {"new", running(at.Add(3 * time.Second)), true},
		"in the same second":   {"new", running(at.Truncate(time.Second)), true},
		"the same pod":         {"old", running(at.Add(3 * time.Second)), false},
		"not started":          {"new", corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}, false},
		"a clock behind ours":  {"new", running(at.Add(-3 * time.Second)), true},
		"ended before it runs": {"new", corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}, false},
	} {
		pod := &corev1.Pod{Name: "vault-0"}
		pod.UID = "new"
		if c.uid == "old" {
			pod.UID = "old"
		}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", State: c.state}}
		if evidence, got := replacementRunning(pod, "old", "vault"); got != c.want {
			t.Errorf("%s: %t (%s), want %t", name, got, evidence, c.want)
		}
	}
	if _, ok := replacementRunning(&corev1.Pod{}, "old", "vault"); ok {
		t.Error("a pod without containers counts as started")
	}
}

func TestAllPodsDelete(t *testing.T) { synctest.Test(t, testAllPodsDelete) }

func testAllPodsDelete(t *testing.T) {
	client := fake.NewClientset(
		&corev1.Pod{Name: "vault-0", Namespace: "vault", UID: "a"},
		&corev1.Pod{Name: "vault-1", Namespace: "vault", UID: "b"},
		&corev1.Pod{Name: "other", Namespace: "vault"},
	)
	env := &Env{Client: client, Namespace: "vault", Container: "vault", commands: execForbidden}
	injected, err := (&AllPodsDelete{Env: env, Pods: []string{"vault-0", "vault-1"}}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	left, err := client.CoreV1().Pods("vault").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(left.Items) != 1 || left.Items[0].Name != "other" {
		t.Errorf("%d pods remain (%v), want the one that was not named", len(left.Items), err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := injected.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("without successors: %v, want ErrNoWitness", err)
	}
	if _, err := (&AllPodsDelete{Env: env}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("no pod at all: %v, want ErrUnavailable", err)
	}
}

// The witness of a forced deletion is the start of the replacement, whose cloud disk may have to be reattached first.
func TestForcedDeletionsAllowTimeToReattachDisks(t *testing.T) {
	for name, hit := range map[string]SlowWitness{"one pod": &podDeleted{fault: &PodDelete{Force: true}}, "all pods": &allDeleted{}} {
		if got := hit.Patience(); got < 5*time.Minute {
			t.Errorf("%s: the next one has %s to start, want some minutes", name, got)
		}
	}
}

func TestAllPodsDeleteFindsTheReplacementOfADeploymentsPod(t *testing.T) {
	synctest.Test(t, testAllPodsDeleteFindsTheReplacementOfADeploymentsPod)
}

func testAllPodsDeleteFindsTheReplacementOfADeploymentsPod(t *testing.T) {
	yes := true
	pod := func(name string) *corev1.Pod {
		return &corev1.Pod{
			Name: name, Namespace: "vault", UID: types.UID(name), OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", UID: "set", Controller: &yes}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{
				{Name: "vault", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
			}},
		}
	}
	client := fake.NewClientset(pod("vault-a"), pod("vault-b"))
	injected, err := (&AllPodsDelete{Env: &Env{Client: client, Namespace: "vault", Container: "vault", commands: execForbidden}, Pods: []string{"vault-a", "vault-b"}}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"vault-c", "vault-d"} {
		if _, err := client.CoreV1().Pods("vault").Create(t.Context(), pod(name), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
		_, err := injected.Witness(ctx)
		cancel()
		if (err == nil) != (i == 1) {
			t.Errorf("with %d of 2 replacements: %v", i+1, err)
		}
	}
}
