package kube

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// helperWith returns a cluster with pod p of Job j, which has the containers a and b.
func helperWith(status corev1.PodStatus) (Helpers, *fake.Clientset) {
	client := fake.NewClientset(&corev1.Pod{
		Namespace: "ns", Name: "p", Labels: map[string]string{"job-name": "j"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a"}, {Name: "b"}}}, Status: status,
	})
	return Helpers{Client: client, Namespace: "ns", Purpose: "test"}, client
}

var runningContainer = corev1.ContainerStatus{Name: "a", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}

func waitingStatus(reason, message string) corev1.PodStatus {
	return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
		runningContainer, {Name: "b", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}},
	}}
}

func isRunning(pod *corev1.Pod) (bool, error) { return ContainersRunning(pod), nil }

func TestWaitPod(t *testing.T) {
	const timeout = 2 * time.Minute
	exited := []corev1.ContainerStatus{{Name: "init", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3}}}}
	unschedulable := []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes"}}
	for _, c := range []struct {
		status corev1.PodStatus
		want   string
		after  time.Duration
	}{
		{corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{runningContainer, runningContainer}}, "", 0},
		{corev1.PodStatus{}, "waiting for the test pod ns/p: after 2m0s: the pod is Pending", timeout},
		{corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{runningContainer}}, "container a is not ready", timeout},
		{corev1.PodStatus{Conditions: unschedulable}, "unschedulable: 0/3 nodes", timeout},
		{corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"}, "terminated: Evicted", 0},
		{corev1.PodStatus{Phase: corev1.PodFailed, InitContainerStatuses: exited}, "container init exited with code 3", 0},
		{waitingStatus("ContainerCreating", ""), "container b is waiting: ContainerCreating", timeout},
		{waitingStatus("ErrImagePull", ""), "ErrImagePull", pullTimeout},
		{waitingStatus("ErrImageNeverPull", ""), "load the image into the cluster", 0},
		{waitingStatus("CreateContainerConfigError", "image will run as root"), "will run as root", 0},
		{waitingStatus("CreateContainerConfigError", "failed to sync configmap cache"), "failed to sync", timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := helperWith(c.status)
			start := time.Now()
			_, err := h.WaitPod(t.Context(), "p", timeout, isRunning)
			testutil.WantError(t, t.Name(), err, c.want)
			if got := time.Since(start).Truncate(time.Second); got != c.after {
				t.Errorf("%q: the wait took %s, want %s", c.want, got, c.after)
			}
		})
	}
}

func TestWaitPodRetriesFailedRequestsUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, client := helperWith(corev1.PodStatus{})
		client.PrependReactor("get", "pods", func(k8stesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("etcd is busy") })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := h.WaitPod(ctx, "p", 0, isRunning)
		testutil.WantError(t, t.Name(), err, "etcd is busy (context deadline exceeded)")
	})
}

func TestPodDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := Helpers{Client: fake.NewClientset(), Namespace: "ns", Purpose: "test"}
		_, err := h.CreatePod(t.Context(), &corev1.Pod{Name: "p"})
		testutil.WantError(t, t.Name(), err, "")
		testutil.WantError(t, t.Name(), h.WaitPodDeleted(t.Context(), "p", time.Second), "still exists")
		for range 2 {
			testutil.WantError(t, t.Name(), h.PodCleanup("p")(t.Context()), "")
		}
		testutil.WantError(t, t.Name(), h.WaitPodDeleted(t.Context(), "p", time.Second), "")
		_, err = h.WaitPod(t.Context(), "p", 0, isRunning)
		testutil.WantError(t, t.Name(), err, "the pod was deleted")
	})
}

// A cleanup is registered before the create request, which may find another client's pod.
func TestPodCleanupKeepsAPodThatExistedBefore(t *testing.T) {
	h, client := helperWith(corev1.PodStatus{})
	_, err := h.CreatePod(t.Context(), &corev1.Pod{Name: "p"})
	testutil.WantError(t, t.Name(), err, "already exists")
	testutil.WantError(t, t.Name(), h.PodCleanup("p")(t.Context()), "")
	_, err = client.CoreV1().Pods("ns").Get(t.Context(), "p", metav1.GetOptions{})
	testutil.WantError(t, t.Name(), err, "")
}

func TestCancellationLeavesNoHelper(t *testing.T) {
	for latency, want := range map[time.Duration]string{time.Second: "", time.Hour: "creating a pod: context canceled"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			_, err := createHelper(ctx, "a pod", func(request context.Context) (*corev1.Pod, error) {
				cancel()
				select {
				case <-request.Done():
				case <-time.After(latency):
				}
				return &corev1.Pod{}, request.Err()
			})
			testutil.WantError(t, t.Name(), err, want)
			testutil.WantError(t, t.Name(), deleteHelper(ctx, "a pod", context.Context.Err), "")
			h, _ := helperWith(corev1.PodStatus{})
			_, err = h.CreateJob(ctx, &batchv1.Job{Name: "j"})
			testutil.WantError(t, t.Name(), err, "creating the test Job ns/j: context canceled")
		})
	}
}

func TestWaitJobExplainsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, client := helperWith(waitingStatus("ContainerCreating", ""))
		never := func(context.Context, []corev1.Pod) (bool, error) { return false, nil }
		testutil.WantError(t, t.Name(), h.WaitJob(t.Context(), "j", time.Second, never), "after 1s: container b is waiting")
		testutil.WantError(t, t.Name(), client.Tracker().Add(&corev1.Event{Namespace: "ns", Name: "e", Message: "exceeded quota"}), "")
		testutil.WantError(t, t.Name(), h.WaitJob(t.Context(), "rejected", time.Second, never), "the pods were not created: exceeded quota")
	})
}

func TestParseLogRetriesAnIncompleteLog(t *testing.T) {
	for delay, want := range map[time.Duration]string{time.Second: "", time.Hour: "no result in fake logs"} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := helperWith(corev1.PodStatus{})
			start := time.Now()
			testutil.WantError(t, t.Name(), h.ParseLog(t.Context(), "p", 100, func(log string) error {
				if time.Since(start) < delay {
					return errors.New("no result in " + log)
				}
				return nil
			}), want)
		})
	}
}
