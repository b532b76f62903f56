package resilience

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var ofVault = map[string]string{"app": "vault"}

// withBudget returns a Vault whose pod vault-0 was just evicted. Its PodDisruptionBudget allows room more evictions.
// If room is negative, there is no budget.
func withBudget(t *testing.T, pods, room int) *conformance.Case {
	t.Helper()
	client := fake.NewClientset()
	for i := 1; i < pods; i++ {
		pod := &corev1.Pod{
			Namespace: "vault", Name: fmt.Sprintf("vault-%d", i), Labels: ofVault,
			Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		}
		if err := client.Tracker().Add(pod); err != nil {
			t.Fatal(err)
		}
	}
	if room >= 0 {
		budget := &policyv1.PodDisruptionBudget{
			Namespace: "vault", Name: "vault",
			Spec:   policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: ofVault}},
			Status: policyv1.PodDisruptionBudgetStatus{DisruptionsAllowed: int32(room)},
		}
		if err := client.Tracker().Add(budget); err != nil {
			t.Fatal(err)
		}
	}
	client.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if action.GetSubresource() == "eviction" && room == 0 {
			return true, nil, apierrors.NewTooManyRequests("the budget has no room", 1)
		}
		return action.GetSubresource() == "eviction", nil, nil
	})
	return &conformance.Case{Target: &target.Target{Client: client, Namespace: "vault", Selector: labels.SelectorFromSet(ofVault)}}
}

// gone returns pod states that do not include vault-0.
func gone(context.Context) ([]target.PodState, error) { return nil, nil }

func TestUnreadyStandbysCountForTheQuorum(t *testing.T) {
	r := withBudget(t, 5, 1) // the budget counts only the active pod, so it does not limit the others
	r.Traits.OnlyActiveReady = true
	_, err := drainedPod{name: "vault-0", majority: 3, readStates: gone}.checkEvictions(t.Context(), r)
	testutil.WantError(t, "while the pod is down", err, "leaving 0 pods where quorum requires 3")

	back := func(context.Context) ([]target.PodState, error) {
		pod := corev1.Pod{Name: "vault-0"}
		return []target.PodState{{Pod: pod, Initialized: true, OnlyActiveReady: true}}, nil
	}
	done, err := drainedPod{name: "vault-0", majority: 3, readStates: back}.checkEvictions(t.Context(), r)
	testutil.Must(t, err)
	if !done {
		t.Error("an unsealed standby does not count as recovered")
	}
}

// Five pods survive the loss of two, which the official chart's PodDisruptionBudget allows. Three do not.
func TestOnlyEvictionsThatLoseQuorumMustBeRefused(t *testing.T) {
	for name, c := range map[string]struct {
		pods, majority, room int
		want                 string
	}{
		"three, none more":      {3, 2, 0, ""},
		"three, one more":       {3, 2, 1, "would evict pod vault-1 while the previously evicted pod vault-0 does not exist, leaving 1 pods where quorum requires 2"},
		"three, no budget":      {3, 2, -1, "leaving 0 pods where quorum requires 2"},
		"five, one more":        {5, 3, 1, ""},
		"five, two more":        {5, 3, 2, "leaving 2 pods where quorum requires 3"},
		"five, no budget":       {5, 3, -1, "leaving 0 pods where quorum requires 3"},
		"six of whom half vote": {6, 2, 1, ""},
	} {
		r := withBudget(t, c.pods, c.room)
		_, err := drainedPod{name: "vault-0", majority: c.majority, readStates: gone}.checkEvictions(t.Context(), r)
		testutil.WantError(t, name, err, c.want)
		if err != nil && !conformance.IsFailure(err) {
			t.Errorf("%s: %v, want a failure", name, err)
		}
	}
}

// A pod that is Ready again at the second attempt was only briefly not Ready.
func TestBrieflyAdmittedEvictionIsNotAFailure(t *testing.T) {
	samples := 0
	back := func(context.Context) ([]target.PodState, error) {
		samples++
		s := target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}}, Initialized: true}
		if samples > 1 {
			s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		return []target.PodState{s}, nil
	}
	done, err := drainedPod{name: "vault-0", majority: 2, readStates: back}.checkEvictions(t.Context(), withBudget(t, 3, 1))
	if !done || err != nil || samples != 2 {
		t.Errorf("done %t after %d looks, %v; want the pod found back by the second", done, samples, err)
	}
}

// A pod that passes its readiness probe while sealed has not recovered.
func TestAnEvictionMustWaitUntilTheFirstPodIsUnsealed(t *testing.T) {
	state := func(ready, sealed bool, silence error) []target.PodState {
		s := target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}}, Initialized: true, Sealed: sealed, Err: silence}
		if ready {
			s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		return []target.PodState{s}
	}
	d := drainedPod{name: "vault-0", majority: 2}
	if back, err := d.admittedInTime("vault-1", 1, state(true, false, nil)); !back || err != nil {
		t.Errorf("back elsewhere: %t, %v", back, err)
	}
	if back, err := d.admittedInTime("vault-1", 1, state(true, false, errors.New("EOF"))); back || err != nil {
		t.Errorf("Ready but unresponsive: %t, %v; want a retry", back, err)
	}
	for name, states := range map[string][]target.PodState{
		"gone": nil, "not Ready": state(false, false, nil), "Ready and sealed": state(true, true, nil),
	} {
		_, err := d.admittedInTime("vault-1", 1, states)
		if err == nil || !strings.Contains(err.Error(), "would evict pod vault-1 while the previously evicted pod vault-0") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWatchReturnDetectsALaterEviction(t *testing.T) {
	d := drainedPod{name: "vault-0", majority: 2, readStates: gone}
	if err := d.watchReturn(t.Context(), withBudget(t, 3, 1)); !conformance.IsFailure(err) {
		t.Errorf("%v, want the admitted eviction found", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.watchReturn(ctx, withBudget(t, 3, 0)); err != nil {
		t.Errorf("all evictions were refused until Vault was healthy: %v", err)
	}
}
