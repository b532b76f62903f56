package vaultmatch

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

var noon = metav1.NewTime(time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC))

// pod returns the state of an unsealed standby that has been Ready since noon, modified by edit.
func pod(name string, edit func(*target.PodState)) target.PodState {
	s := target.PodState{Initialized: true, Pod: corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Status:     corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: noon}}},
	}}
	if edit != nil {
		edit(&s)
	}
	return s
}

func isActive(s *target.PodState) { s.IsSelf = true }

func isSealed(s *target.PodState) {
	s.Sealed = true
	s.Pod.Status.Conditions[0].Status = corev1.ConditionFalse
}

func isSilent(s *target.PodState) {
	*s = target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: s.Pod.Name, DeletionTimestamp: &noon}}, Err: errors.New("connection refused")}
}

func TestMatchers(t *testing.T) {
	healthy := []target.PodState{pod("vault-0", isActive), pod("vault-1", nil), pod("vault-2", nil)}
	torn := []target.PodState{pod("vault-0", isActive), pod("vault-1", isActive), pod("vault-2", nil)}
	degraded := []target.PodState{pod("vault-0", isSilent), pod("vault-1", nil), pod("vault-2", isSealed)}
	blank := []target.PodState{pod("vault-0", func(s *target.PodState) { s.Initialized, s.Sealed = false, true })}
	servers := []target.RaftServer{{ID: "vault-0", Voter: true}, {ID: "vault-1", Voter: true}, {ID: "vault-2"}}
	vault := &target.Target{Replicas: 3}
	endpoint := func(address, pod string) target.Endpoint {
		return target.Endpoint{Service: "vault-active", Address: address, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod, Labels: map[string]string{"vault-active": "true"}}}}
	}
	for _, c := range []struct {
		matcher     types.GomegaMatcher
		actual      any
		matches     bool
		wantMessage string // the message of the opposite assertion
	}{
		{HaveOneActive(), healthy, true, "vault-0 is active, Ready since 2026-05-01T12:00:00Z, and no other pod is, want the opposite"},
		{HaveOneActive(), torn, false, "2 of 3 Vault pods report that they are active, want one: vault-0 is active, Ready since 2026-05-01T12:00:00Z; vault-1 is active, "},
		{HaveOneActive(), degraded, false, "0 of 3 Vault pods report that they are active, want one: vault-0 does not respond (connection refused), being deleted; vault-1 is a standby, Ready since 2026-05-01T12:00:00Z; vault-2 is sealed, not Ready since 2026-05-01T12:00:00Z"},
		{HaveOneActive(), []target.PodState{}, false, "no Vault pods found"},
		{HaveSuccessorOf("vault-2"), healthy, true, "another pod has taken over from vault-2: vault-0 is active"},
		{HaveSuccessorOf("vault-0"), torn, true, "taken over from vault-0: vault-1 is active"},
		{HaveSuccessorOf("vault-0"), healthy, false, "no pod has taken over from vault-0, want another pod to be active: vault-0 is active"},
		{BeUnsealed(), healthy, true, "all 3 Vault pods are unsealed"},
		{BeUnsealed(), degraded, false, "vault-0 does not respond (connection refused), being deleted; vault-2 is sealed, not Ready since 2026-05-01T12:00:00Z; want all 3 Vault pods unsealed"},
		{BeUnsealed(), blank, false, "vault-0 is not initialized"},
		{BeSealed(), []target.PodState{degraded[2]}, true, "all 1 Vault pods are sealed"},
		{BeSealed(), degraded, false, "vault-0 does not respond (connection refused), being deleted; vault-1 is a standby"},
		{BeSealed(), blank, false, "vault-0 is not initialized"},
		{BeSealed(), []target.PodState(nil), false, "no Vault pods found"},
		{BeHealthy(vault), healthy, true, "all 3 Vault pods are Ready and unsealed"},
		{BeHealthy(vault), healthy[:2], false, "2 of 3 Vault pods exist, want all 3 Vault pods Ready"},
		{BeHealthy(vault), append(healthy[:2:2], degraded[2]), false, "pod vault-2 is sealed, want all 3 Vault pods Ready and unsealed and one of them active: vault-0 is active"},
		{HaveVoters(2), servers, true, "raft has 2 voters: vault-0, vault-1"},
		{HaveVoters(3), servers, false, "2 of 3 raft servers are voters, want 3; voters: vault-0, vault-1; non-voters: vault-2"},
		{RouteOnlyTo("vault-0"), []target.Endpoint{endpoint("10.0.0.1", "vault-0"), endpoint("fd00::1", "vault-0")}, true, "Service vault-active routes only to vault-0"},
		{RouteOnlyTo("vault-0"), []target.Endpoint{endpoint("10.0.0.1", "vault-0"), endpoint("10.0.0.2", "vault-1")}, false, "Service vault-active routes to 10.0.0.2 (vault-1, labeled vault-active=true), want only vault-0"},
		{RouteOnlyTo("vault-0"), []target.Endpoint(nil), false, "has no ready endpoint, want vault-0"},
		{RouteOnlyTo(""), []target.Endpoint{endpoint("10.0.0.9", "")}, false, "10.0.0.9 (no Vault pod has this address)"},
	} {
		got, err := c.matcher.Match(c.actual)
		if err != nil || got != c.matches {
			t.Errorf("%s matches: %t (%v), want %t, in the case with message %q", c.matcher, got, err, c.matches, c.wantMessage)
			continue
		}
		gotMessage := c.matcher.FailureMessage
		if got {
			gotMessage = c.matcher.NegatedFailureMessage
		}
		if !strings.Contains(gotMessage(c.actual), c.wantMessage) {
			t.Errorf("%s reports %q, want %q", c.matcher, gotMessage(c.actual), c.wantMessage)
		}
	}
}

// Eventually keeps polling only if the matcher could still succeed.
func TestEventually(t *testing.T) {
	states := []target.PodState{pod("vault-0", nil)}
	state := func(context.Context) ([]target.PodState, error) { return states, nil }
	for name, c := range map[string]struct {
		assert      func(context.Context, gomega.Gomega)
		lasts       time.Duration
		wantMessage string
	}{
		"it may match yet": {func(ctx context.Context, g gomega.Gomega) {
			g.Eventually(ctx, state).Within(time.Second).Should(HaveOneActive())
		}, time.Second, "0 of 1 Vault pods report"},
		"a snapshot will not": {func(ctx context.Context, g gomega.Gomega) {
			g.Eventually(ctx, states).Within(time.Second).Should(HaveOneActive())
		}, 0, "0 of 1 Vault pods report"},
		"nor will another type": {func(ctx context.Context, g gomega.Gomega) {
			g.Eventually(ctx, state).Within(time.Second).Should(HaveVoters(3))
		}, 0, "HaveVoters expects a []target.RaftServer, which comes from Target.RaftServers, but got a []target.PodState"},
		"nor will nothing": {func(_ context.Context, g gomega.Gomega) {
			g.Expect(nil).ToNot(RouteOnlyTo("vault-0"))
		}, 0, "but got nil"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var gotMessage string
			began := time.Now()
			c.assert(t.Context(), gomega.NewGomega(func(message string, _ ...int) { gotMessage = message }))
			if lasted := time.Since(began); lasted != c.lasts || !strings.Contains(gotMessage, c.wantMessage) {
				t.Errorf("%s: after %s the message is %q, want %q after %s", name, lasted, gotMessage, c.wantMessage, c.lasts)
			}
		})
	}
}
