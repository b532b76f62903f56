package trial

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// threePods returns the states of pods a, b and c, of which b is active. a and b share a node.
func threePods() []target.PodState {
	var states []target.PodState
	for i, name := range []string{"a", "b", "c"} {
		pod := corev1.Pod{Name: name}
		pod.Spec.NodeName = []string{"node-1", "node-1", "node-2"}[i]
		states = append(states, target.PodState{Pod: pod, IsSelf: name == "b"})
	}
	return states
}

func TestRoutingConverged(t *testing.T) {
	for fixedAfter, want := range map[time.Duration]report.Status{3 * time.Second: report.Passed, time.Hour: report.Failed} {
		synctest.Test(t, func(t *testing.T) {
			r, began := simulatedCase(1), time.Now()
			r.Log = timeline.New(nil)
			r.Log.Append(timeline.Event{Kind: timeline.Bound, Subject: timeline.BoundWrongPod, Value: "8s"})
			r.Log.Append(timeline.Event{Kind: timeline.Service, Subject: "vault-active", Value: timeline.ActiveOnly})
			r.Log.Append(timeline.Event{Kind: timeline.Leader, Subject: "b", Value: "active"})
			r.Log.Append(timeline.Event{Kind: timeline.Endpoints, Subject: "vault-active", Value: "a"})
			fix := time.AfterFunc(fixedAfter, func() {
				r.Log.Append(timeline.Event{Kind: timeline.Endpoints, Subject: "vault-active", Value: "b"})
			})
			defer fix.Stop()
			if err := RoutingConverged(t.Context(), r); statusOf(err) != want {
				t.Errorf("fixed after %s: got %v, want %s", fixedAfter, err, want)
			}
			if took := time.Since(began); took > 9*time.Second {
				t.Errorf("fixed after %s: the wait took %s, although the bound is 8s", fixedAfter, took)
			}
		})
	}
}

func TestOnlyStandbys(t *testing.T) {
	for name, want := range map[string]bool{"a": true, "b": false, "node-1": false, "node-2": true, "a, b, c": false} {
		if got := onlyStandbys(name, threePods()); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
