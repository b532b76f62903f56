package trial

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// An unsealer that watches only for new pods misses a container restart.
func TestLeftSealedNamesTheUnsealer(t *testing.T) {
	pod := func(restarts int32) corev1.Pod {
		return corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", RestartCount: restarts}}}}
	}
	if got := leftSealed(pod(1), "vault", "bank-vaults"); !strings.Contains(got, "restarted in the same pod, and bank-vaults did not unseal it") {
		t.Errorf("restarted container: got %q", got)
	}
	if got := leftSealed(pod(0), "vault", "a script"); got != "; a script did not unseal it" {
		t.Errorf("new pod: got %q", got)
	}
}

// Moving a disk with its pod takes minutes. A longer outage budget also extends the recovery timeout.
func TestRecoveryTimeout(t *testing.T) {
	for outage, want := range map[time.Duration]time.Duration{0: HealthyTimeout, 8 * time.Second: 5 * time.Minute, 10 * time.Minute: 10 * time.Minute} {
		if got := (Plan{Outage: outage}).recoveryTimeout(); got != want {
			t.Errorf("with a budget of %s pods have %s to be back, want %s", outage, got, want)
		}
	}
}

// An overloaded machine delays the responses of healthy pods, but does not seal them.
func TestUnhealthyResult(t *testing.T) {
	pod := func(ready corev1.ConditionStatus, silent, sealed bool) target.PodState {
		s := target.PodState{Initialized: true, Sealed: sealed}
		s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		if silent {
			s.Err = context.DeadlineExceeded
		}
		return s
	}
	sound, slow := pod(corev1.ConditionTrue, false, false), pod(corev1.ConditionTrue, true, false)
	r := &conformance.Case{Target: &target.Target{Replicas: 2}}
	for name, c := range map[string]struct {
		late    time.Duration
		left    []target.PodState
		spoiled bool
		open    bool // clients are not served yet
	}{
		"slow responses on a busy machine":  {time.Second, []target.PodState{sound, slow}, true, false},
		"a silent API server there":         {time.Second, nil, true, false},
		"slow responses on an idle machine": {0, []target.PodState{sound, slow}, false, false},
		"a sealed pod":                      {time.Second, []target.PodState{sound, pod(corev1.ConditionTrue, false, true)}, false, false},
		"a pod that is not ready":           {time.Second, []target.PodState{sound, pod(corev1.ConditionFalse, true, false)}, false, false},
		"a pod that is missing":             {time.Second, []target.PodState{slow}, false, false},
		"no pod at all":                     {time.Second, []target.PodState{}, false, false},
		"none of them is active":            {time.Second, []target.PodState{sound, sound}, false, false},
		"silence to clients too":            {time.Second, []target.PodState{slow, slow}, false, true},
	} {
		err := unhealthyResult(r, Result{Late: c.late, Outage: probe.Window{Open: c.open}}, c.left, errors.New("pod vault-0 does not answer"))
		if conformance.IsOverloaded(err) != c.spoiled || conformance.IsFailure(err) == c.spoiled {
			t.Errorf("%s: %v, want inconclusive=%t", name, err, c.spoiled)
		}
	}
}

func TestWatchReturn(t *testing.T) {
	seen := errors.New("seen")
	p := Plan{Return: func(ctx context.Context, hit ActiveFault) error {
		<-ctx.Done()
		if hit.Active != "vault-0" {
			return nil
		}
		return seen
	}}
	if err := p.watchReturn(t.Context(), ActiveFault{Active: "vault-0"})(); !errors.Is(err, seen) {
		t.Errorf("%v, want what was seen", err)
	}
	if err := (Plan{}).watchReturn(t.Context(), ActiveFault{})(); err != nil {
		t.Error(err)
	}
}

func TestRestartsByAProbeAreNotBlamedOnTheUnsealer(t *testing.T) {
	r, states := simulatedCase(1), threePods()
	r.Target = &target.Target{}
	r.Target.RelyOn("the sidecar")
	states[1].Initialized, states[1].Sealed = true, true
	for _, want := range []string{"; the sidecar did not unseal it", "; its container restarted again before it was unsealed (liveness probe)"} {
		r.Log.Append(timeline.Event{Kind: timeline.Exit, Subject: "b", Value: timeline.LivenessProbe})
		if got := stillSealed(t.Context(), r, states, errors.New("pod b is sealed")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheSealedPodIsNamedOnce(t *testing.T) {
	r, states := simulatedCase(1), threePods()
	r.Target = &target.Target{}
	r.Target.RelyOn("the sidecar")
	states[1].Initialized, states[1].Sealed = true, true
	for unhealthy, want := range map[string]string{
		"pod a is not Ready": "; pod b is sealed; the sidecar did not unseal it",
		"pod b is sealed":    "; the sidecar did not unseal it",
	} {
		if got := stillSealed(t.Context(), r, states, errors.New(unhealthy)); got != want {
			t.Errorf("after %q: got %q, want %q", unhealthy, got, want)
		}
	}
}
