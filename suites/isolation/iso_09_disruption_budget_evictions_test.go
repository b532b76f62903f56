package isolation

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

func standbyPod(uid string, ready bool) *corev1.Pod {
	p := pod("vault", "vault-1", "b", "")
	p.UID = types.UID(uid)
	p.Spec.Containers = []corev1.Container{{Name: "vault"}}
	p.Status.Phase = corev1.PodRunning
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	if ready {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	return &p
}

func evictorOf(objects ...runtime.Object) (evictor, *fake.Clientset) {
	client := fake.NewClientset(objects...)
	return evictor{r: &conformance.Case{Faults: &fault.Env{Client: client}}, client: client, namespace: "vault", run: "r1"}, client
}

func TestDryRunDoesNotEvict(t *testing.T) { synctest.Test(t, testDryRunDoesNotEvict) }

func testDryRunDoesNotEvict(t *testing.T) {
	e, client := evictorOf()
	var answer error
	requests := 0
	client.PrependReactor("create", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
		requests++
		wanted := action.(kubetesting.CreateAction).GetObject().(*policyv1.Eviction)
		if options := wanted.DeleteOptions; action.GetSubresource() != "eviction" || options == nil || len(options.DryRun) != 1 || options.DryRun[0] != metav1.DryRunAll || *options.Preconditions.UID != "u1" {
			t.Errorf("a pod was really evicted: %+v", wanted)
		}
		if answer != nil && requests > 1 && strings.Contains(answer.Error(), "for a moment") {
			return true, nil, nil
		}
		return true, nil, answer
	})
	if observed, err := e.dryRun(t.Context(), standbyPod("u1", true), undisturbed); err != nil || observed.refusal != "" || observed.pod != "vault-1" || observed.when != undisturbed {
		t.Errorf("admitted: %+v (%v)", observed, err)
	}
	answer = apierrors.NewTooManyRequests("Cannot evict pod", 0)
	if observed, err := e.dryRun(t.Context(), standbyPod("u1", true), undisturbed); err != nil || observed.refusal == "" {
		t.Errorf("refused: %+v (%v)", observed, err)
	}
	answer = apierrors.NewInternalError(errors.New("more than one PodDisruptionBudget"))
	_, err := e.dryRun(t.Context(), standbyPod("u1", true), undisturbed)
	expectError(t, "neither", err, "evicting pod vault-1", "more than one")
	_, err = e.dryRunInTime(t.Context(), standbyPod("u1", true), undisturbed)
	expectError(t, "neither, in time", err, "more than one")

	requests, answer = 0, apierrors.NewTooManyRequests("for a moment", 0)
	if observed, err := e.dryRunInTime(t.Context(), standbyPod("u1", true), undisturbed); err != nil || observed.refusal != "" || requests != 2 {
		t.Errorf("briefly denied: %+v (%v) after %d requests", observed, err, requests)
	}
	answer = apierrors.NewTooManyRequests("for ever", 0)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if observed, err := e.dryRunInTime(ctx, standbyPod("u1", true), undisturbed); err != nil || !strings.Contains(observed.refusal, "for ever") {
		t.Errorf("refused for ever: %+v (%v)", observed, err)
	}
}

// The API server allows the eviction of an unready pod, so that result is no evidence about the budget.
func TestSecondEvictionCountsOnlyForAReadyPod(t *testing.T) {
	for name, c := range map[string]struct {
		ready   []bool // for each read of the pod; the last value repeats
		guarded bool   // whether the budget refuses the eviction of a Ready pod
		want    string
	}{
		"Ready all the time":             {[]bool{true}, true, "refused"},
		"not Ready for a while":          {[]bool{false, false, true}, true, "refused"},
		"not Ready just as it was tried": {[]bool{true, false, true}, true, "refused"},
		"a budget that lets it go":       {[]bool{false, true}, false, "admitted"},
		"never Ready":                    {[]bool{false}, true, "waiting for pod vault-1 to be Ready"},
	} {
		synctest.Test(t, func(t *testing.T) {
			e, client := evictorOf()
			polls := 0
			now := func() int { return min(polls, len(c.ready)-1) }
			client.PrependReactor("get", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
				p := standbyPod("u1", c.ready[now()])
				p.ResourceVersion = strconv.Itoa(now())
				polls++
				return true, p, nil
			})
			client.PrependReactor("create", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
				if c.guarded && c.ready[now()] {
					return true, nil, apierrors.NewTooManyRequests("Cannot evict pod", 0)
				}
				return true, nil, nil
			})
			got := "admitted"
			switch observed, err := e.dryRunWhileReady(t.Context(), standbyPod("u1", true), otherSealed); {
			case err != nil:
				got = err.Error()
			case observed.refusal != "":
				got = "refused"
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: %s, want %s", name, got, c.want)
			}
		})
	}
}

// succeed replaces a deleted pod with successor.
func succeed(t *testing.T, client *fake.Clientset, successor *corev1.Pod) {
	t.Helper()
	client.PrependReactor("delete", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
		pods := corev1.SchemeGroupVersion.WithResource("pods")
		if err := client.Tracker().Delete(pods, "vault", "vault-1"); err != nil {
			return true, nil, err
		}
		return true, nil, client.Tracker().Create(pods, successor, "vault")
	})
}

func restartSealed(ctx context.Context, e evictor) (*corev1.Pod, error) {
	pod := standbyPod("old", true)
	permit, err := e.r.Faults.Decide(ctx, fault.Disruption{Pods: []corev1.Pod{*pod}})
	if err != nil {
		return nil, err
	}
	return e.restartSealed(ctx, permit, pod)
}

func TestRestartSealed(t *testing.T) {
	e, client := evictorOf(standbyPod("old", true))
	succeed(t, client, standbyPod("new", false))
	path := filepath.Join(t.TempDir(), fault.JournalFile)
	journal, err := fault.OpenJournal(path, "r1")
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	e.journal = journal
	closed, err := restartSealed(t.Context(), e)
	if err != nil {
		t.Fatal(err)
	}
	if closed.UID != "new" || closed.Annotations[fault.HoldAnnotation] != "vaultproof run r1" {
		t.Errorf("pod %s is held by %q", closed.UID, closed.Annotations[fault.HoldAnnotation])
	}
	expectError(t, "still closed", e.stillSealed(t.Context(), closed))
	for range 2 { // release is idempotent
		expectError(t, "released", e.release(t.Context(), "vault-1"))
	}
	now, err := client.CoreV1().Pods("vault").Get(t.Context(), "vault-1", metav1.GetOptions{})
	if err != nil || now.Annotations[fault.HoldAnnotation] != "" {
		t.Errorf("the hold is left: %v (%v)", now.Annotations, err)
	}
}

func TestRestartSealedThatDoesNotWork(t *testing.T) {
	synctest.Test(t, testRestartSealedThatDoesNotWork)
}

func testRestartSealedThatDoesNotWork(t *testing.T) {
	e, client := evictorOf(standbyPod("old", true))
	successor := standbyPod("new", true)
	successor.Annotations = map[string]string{fault.HoldAnnotation: "an operator's"}
	succeed(t, client, successor)
	_, err := restartSealed(t.Context(), e)
	expectError(t, "unsealed at once", err, "unsealed despite the hold")

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	e, client = evictorOf(standbyPod("old", true))
	client.PrependReactor("delete", "pods", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, nil })
	_, err = restartSealed(ctx, e)
	expectError(t, "never gone", err, "still terminating")

	e, _ = evictorOf()
	_, err = restartSealed(t.Context(), e)
	expectError(t, "gone before", err, "deleting pod vault/vault-1")
}

func TestStillSealed(t *testing.T) {
	for name, now := range map[string]*corev1.Pod{"unsealed": standbyPod("new", true), "another pod": standbyPod("newer", false)} {
		e, _ := evictorOf(now)
		expectError(t, name, e.stillSealed(t.Context(), standbyPod("new", false)), "did not stay sealed")
	}
	e, _ := evictorOf()
	expectError(t, "gone", e.stillSealed(t.Context(), standbyPod("new", false)), "vault/vault-1")
}

func TestAllStarted(t *testing.T) {
	if !allStarted(standbyPod("u", false)) {
		t.Error("a running pod has not started")
	}
	pending, waiting := standbyPod("u", false), standbyPod("u", false)
	pending.Status.Phase = corev1.PodPending
	waiting.Status.ContainerStatuses[0].State.Running = nil
	for _, p := range []*corev1.Pod{pending, waiting} {
		if allStarted(p) {
			t.Errorf("pod %+v passes for started", p.Status)
		}
	}
}

func TestAwaitCounted(t *testing.T) { synctest.Test(t, testAwaitCounted) }

func testAwaitCounted(t *testing.T) {
	b := budgetOf("vault", vaultLabels, nil)
	e, _ := evictorOf(&b)
	expectError(t, "spent", e.awaitCounted(t.Context(), "vault", 1))
	b.Status = policyv1.PodDisruptionBudgetStatus{DisruptionsAllowed: 1, CurrentHealthy: 3, ExpectedPods: 3}
	e, _ = evictorOf(&b)
	expectError(t, "one of two is left", e.awaitCounted(t.Context(), "vault", 2))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	expectError(t, "not counted", e.awaitCounted(ctx, "vault", 1), "3 of 3 pods healthy and 1 disruptions allowed")
}

func TestFailedSealedRestartLeavesNoHold(t *testing.T) {
	e, client := evictorOf(standbyPod("old", true))
	succeed(t, client, standbyPod("new", true))
	_, err := (&sealedRestart{evictor: e, pod: standbyPod("old", true)}).Inject(t.Context())
	expectError(t, "unsealed before the hold", err, "unsealed despite the hold")
	now, err := client.CoreV1().Pods("vault").Get(t.Context(), "vault-1", metav1.GetOptions{})
	if err != nil || now.Annotations[fault.HoldAnnotation] != "" {
		t.Errorf("got annotations %v (%v), want no hold", now.Annotations, err)
	}
}
