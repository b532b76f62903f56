package experiment

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// slowVault records the timeout of the wait for it.
type slowVault struct {
	states []target.PodState
	nodes  []corev1.Node
	whole  error
	waited time.Duration // 0 if there was no wait
}

func (v *slowVault) State(context.Context) ([]target.PodState, error) { return v.states, nil }

func (v *slowVault) Nodes(context.Context) ([]corev1.Node, error) { return v.nodes, nil }

func (v *slowVault) Healthy([]target.PodState) error { return v.whole }

func (v *slowVault) WaitHealthy(ctx context.Context) ([]target.PodState, error) {
	end, _ := ctx.Deadline()
	v.waited = time.Until(end).Round(10 * time.Second)
	return v.states, v.whole // an error must not stop the run
}

func TestWaitForRecoveryTimeout(t *testing.T) {
	// pod returns a pod with the given Ready condition and its age, which does or does not respond.
	pod := func(ready bool, since time.Duration, answers bool) target.PodState {
		status := corev1.ConditionFalse
		if ready {
			status = corev1.ConditionTrue
		}
		s := target.PodState{Initialized: true, Pod: corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
			{Type: corev1.PodReady, Status: status, LastTransitionTime: metav1.NewTime(time.Now().Add(-since))},
		}}}}
		if !answers {
			s.Err = errors.New("no answer")
		}
		return s
	}
	sound := pod(true, time.Second, true)
	ending, fresh := pod(true, time.Hour, false), pod(true, time.Hour, false)
	ending.Pod.DeletionTimestamp = &metav1.Time{Time: time.Now().Add(-time.Minute)}
	fresh.Pod.Status.Conditions, fresh.Pod.CreationTimestamp = nil, metav1.NewTime(time.Now().Add(-time.Minute))
	booted := pod(false, time.Hour, false)
	booted.Pod.Spec.NodeName = "n"
	node := corev1.Node{Name: "n", Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
		{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-time.Minute))},
	}}}
	cordon := fault.Recovered{Removed: []string{"Cordon n"}}
	for name, c := range map[string]struct {
		undone fault.Recovered
		states []target.PodState
		whole  bool
		want   time.Duration
	}{
		"it is healthy":                       {cordon, []target.PodState{sound}, true, 0},
		"a fault was reverted":                {cordon, []target.PodState{sound, pod(false, time.Hour, false)}, false, recoveryTimeout},
		"its node has just died":              {states: []target.PodState{sound, pod(true, time.Hour, false)}, want: recoveryTimeout},
		"its node died a minute ago":          {states: []target.PodState{sound, pod(false, time.Minute, false)}, want: 2 * time.Minute},
		"it has been broken for an hour":      {states: []target.PodState{sound, pod(false, time.Hour, false)}, want: minRecoveryWait},
		"one of two is recovering":            {states: []target.PodState{pod(false, time.Hour, false), pod(false, time.Minute, true)}, want: 2 * time.Minute},
		"its node is back":                    {states: []target.PodState{sound, booted}, want: 2 * time.Minute},
		"a pod is terminating":                {states: []target.PodState{sound, ending}, want: 2 * time.Minute},
		"a pod was just created":              {states: []target.PodState{sound, fresh}, want: 2 * time.Minute},
		"a pod is missing, or none is active": {states: []target.PodState{sound}, want: recoveryTimeout},
		"the clock of the cluster is ahead":   {states: []target.PodState{pod(false, -time.Hour, false)}, want: recoveryTimeout},
	} {
		v := &slowVault{states: c.states, nodes: []corev1.Node{node}}
		if !c.whole {
			v.whole = errors.New("pod vault-0 is sealed")
		}
		waitForRecovery(t.Context(), c.undone, v)
		if v.waited != c.want {
			t.Errorf("%s: waited for %v, want %v", name, v.waited, c.want)
		}
	}
}
