package stack

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// store is an in-memory key store with only the methods that Ready uses.
type store struct {
	custody.Store
	versions map[string][]custody.Version
	err      error
}

func (s store) Versions(_ context.Context, id string) ([]custody.Version, error) {
	if s.err != nil {
		return nil, s.err
	}
	v, ok := s.versions[id]
	if !ok {
		return nil, custody.ErrNotFound
	}
	return v, nil
}

func (s store) Read(_ context.Context, id string) (custody.Secret, error) {
	if _, ok := s.versions[id]; !ok {
		return custody.Secret{}, custody.ErrNotFound
	}
	return custody.Secret{Payload: []byte("token of " + id)}, nil
}

const provisionerID = "vault-provisioner-token"

func fullStore() store {
	return store{versions: map[string][]custody.Version{provisionerID: {{Name: "1", State: custody.Enabled}}}}
}

func goodSet() *appsv1.StatefulSet {
	return &appsv1.StatefulSet{
		Name: "vault", Namespace: "vault", Generation: 1,
		Status: appsv1.StatefulSetStatus{ObservedGeneration: 1, UpdateRevision: "vault-1"},
	}
}

// goodPods returns three unsealed pods, of which vault-1 is active.
func goodPods() []*corev1.Pod {
	var pods []*corev1.Pod
	for i := range Pods {
		pods = append(pods, &corev1.Pod{
			Name: fmt.Sprintf("vault-%d", i), Namespace: "vault", Labels: map[string]string{
				"app.kubernetes.io/name": "vault", "app.kubernetes.io/instance": "vault", "component": "server",
				appsv1.ControllerRevisionHashLabelKey: "vault-1",
				labelActive:                           fmt.Sprint(i == 1), labelSealed: "false", labelInitialized: "true",
			},
			Spec: corev1.PodSpec{NodeName: fmt.Sprintf("node-%d", i)},
			Status: corev1.PodStatus{
				Phase:      corev1.PodRunning,
				Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
				ContainerStatuses: []corev1.ContainerStatus{
					{Name: "vault", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
					{Name: "bootstrap", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
				},
			},
		})
	}
	return pods
}

func waiterFor(set *appsv1.StatefulSet, pods []*corev1.Pod, s custody.Store, voters int) *waiter {
	objects := []runtime.Object{set}
	for _, pod := range pods {
		objects = append(objects, pod)
	}
	opts := testOptions()
	opts.Store, opts.Timeout = s, 50*time.Millisecond
	return &waiter{client: fake.NewClientset(objects...), opts: opts, voters: func(context.Context, string) (int, error) {
		if voters < 0 {
			return 0, errors.New("no answer")
		}
		return voters, nil
	}}
}

func TestReady(t *testing.T) {
	if err := waiterFor(goodSet(), goodPods(), fullStore(), 3).wait(t.Context()); err != nil {
		t.Error(err)
	}
	if err := waiterFor(goodSet(), goodPods(), nil, 0).wait(t.Context()); err != nil {
		t.Errorf("without a store, only the Kubernetes status should be checked: %v", err)
	}
}

func TestReadyForARestore(t *testing.T) {
	for label, want := range map[string]bool{"false": true, "": false} {
		pods := goodPods()
		pods[2].Labels[labelInitialized] = label
		w := waiterFor(goodSet(), pods, nil, 0)
		w.opts.ForRestore = true
		if err := w.wait(t.Context()); (err == nil) != want {
			t.Errorf("with %s=%q: error %v, want ready: %t", labelInitialized, label, err, want)
		}
	}
}

// Replacing three pods in turn takes longer than the timeout for one.
func TestReadyTimeoutAppliesPerPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods := goodPods()
		for _, pod := range pods {
			pod.Labels[appsv1.ControllerRevisionHashLabelKey] = "vault-0"
		}
		w := waiterFor(goodSet(), pods, nil, 0)
		w.opts.Timeout = time.Minute
		go func() {
			for _, pod := range pods {
				time.Sleep(50 * time.Second)
				pod.Labels[appsv1.ControllerRevisionHashLabelKey] = "vault-1"
				if _, err := w.client.CoreV1().Pods("vault").Update(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
					t.Error(err)
				}
			}
		}()
		if err := w.wait(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestNotReady(t *testing.T) {
	type state struct {
		set    *appsv1.StatefulSet
		pods   []*corev1.Pod
		store  store
		voters int
	}
	for want, mutate := range map[string]func(*state){
		"vault-2 is missing": func(s *state) { s.pods = s.pods[:2] },
		"vault-0 is terminating": func(s *state) {
			now := metav1.Now()
			s.pods[0].DeletionTimestamp, s.pods[0].Finalizers = &now, []string{"x/y"}
		},
		"vault-0 is on an older revision": func(s *state) { s.pods[0].Labels[appsv1.ControllerRevisionHashLabelKey] = "vault-0" },
		"vault-0 is unscheduled":          func(s *state) { s.pods[0].Status = corev1.PodStatus{Phase: corev1.PodPending} },
		"not running container vault": func(s *state) {
			s.pods[0].Status.ContainerStatuses[0].State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		},
		"vault-0 is missing Vault's service registration labels": func(s *state) { delete(s.pods[0].Labels, labelInitialized) },
		"vault-0 is not initialized":                             func(s *state) { s.pods[0].Labels[labelInitialized] = "false" },
		"vault-2 is sealed":                                      func(s *state) { s.pods[2].Labels[labelSealed] = "true" },
		"vault-2 is unsealed but not ready":                      func(s *state) { s.pods[2].Status.Conditions = nil },
		"no pod is active":                                       func(s *state) { s.pods[1].Labels[labelActive] = "false" },
		"more than one pod is labeled active":                    func(s *state) { s.pods[2].Labels[labelActive] = "true" },
		"has not observed the change":                            func(s *state) { s.set.Generation = 2 },
		"key store has no secret vault-prov":                     func(s *state) { s.store.versions = nil },
		"no enabled version":                                     func(s *state) { s.store.versions[provisionerID][0].State = custody.Destroyed },
		"cannot check whether the key store":                     func(s *state) { s.store.err = custody.ErrUnavailable },
		"Raft has 1 voters, want 3":                              func(s *state) { s.voters = 1 },
		"cannot count the Raft voters":                           func(s *state) { s.voters = -1 },
	} {
		s := state{goodSet(), goodPods(), fullStore(), 3}
		mutate(&s)
		err := waiterFor(s.set, s.pods, s.store, s.voters).wait(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "not ready after 50ms") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestInterruptedWait(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := waiterFor(goodSet(), nil, nil, 0).wait(ctx)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

func TestDiagnosis(t *testing.T) {
	pods := goodPods()
	pods[0].Status.ContainerStatuses[0] = corev1.ContainerStatus{
		Name: "vault", RestartCount: 3,
		State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off"}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}},
	}
	pods[2].Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/5 nodes are available"}}
	event := func(name, message string, at time.Time, kind string) *corev1.Event {
		return &corev1.Event{Name: name, Namespace: "vault", InvolvedObject: corev1.ObjectReference{Name: "vault-0"},
			Type: kind, Reason: "BackOff", Message: message, LastTimestamp: metav1.NewTime(at)}
	}
	now := time.Now()
	client := fake.NewClientset(pods[0], pods[1], pods[2],
		event("a", "newer warning", now, corev1.EventTypeWarning),
		event("b", "older warning", now.Add(-time.Minute), corev1.EventTypeWarning),
		event("c", "all is well", now.Add(time.Minute), corev1.EventTypeNormal))
	text := diagnose(t.Context(), client, "vault")
	for _, want := range []string{
		"vault-0 on node node-0:", "container vault is waiting: CrashLoopBackOff back-off", "restarted 3 times, most recently after exit code 137 (OOMKilled)",
		"event BackOff: newer warning", "not scheduled: 0/5 nodes are available", "vault-active=true", "bootstrap log: fake logs",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the diagnosis lacks %q:%s", want, text)
		}
	}
	if strings.Contains(text, "older warning") || strings.Contains(text, "all is well") {
		t.Errorf("the diagnosis includes irrelevant events:%s", text)
	}
}

func TestVotersAreCounted(t *testing.T) {
	server := func(voter bool) map[string]any { return map[string]any{"voter": voter} }
	data := map[string]any{"config": map[string]any{"servers": []any{server(true), server(false), server(true)}}}
	if n, err := countVoters(data); n != 2 || err != nil {
		t.Errorf("got %d, %v; want 2", n, err)
	}
	if _, err := countVoters(map[string]any{}); err == nil {
		t.Error("a response without servers was accepted")
	}
}

func TestTokensForCounting(t *testing.T) {
	allowed := "token of vault-root-token"
	vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Token") != allowed {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"errors":["permission denied"]}`)
			return
		}
		fmt.Fprint(w, `{"data":{"config":{"servers":[{"voter":true},{"voter":true},{"voter":true}]}}}`)
	}))
	defer vault.Close()
	client, err := api.NewClient(&api.Config{Address: vault.URL, HttpClient: vault.Client()})
	if err != nil {
		t.Fatal(err)
	}
	s := fullStore()
	if _, err := countWith(t.Context(), client, s, "vault"); err == nil || !strings.Contains(err.Error(), "lacks permission to read") || strings.Contains(err.Error(), "token of") {
		t.Errorf("got %v, want a permission error that contains no token", err)
	}
	s.versions["vault-root-token"] = []custody.Version{{Name: "1", State: custody.Enabled}}
	if n, err := countWith(t.Context(), client, s, "vault"); n != 3 || err != nil {
		t.Errorf("got %d, %v; want 3", n, err)
	}
	allowed = "token of " + provisionerID
	if n, err := countWith(t.Context(), client, s, "vault"); n != 3 || err != nil {
		t.Errorf("got %d, %v; want 3", n, err)
	}
}
