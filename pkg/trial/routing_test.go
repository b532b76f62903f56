package trial

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// threePods returns the states of pods a, b and c, of which b is active. a and b share a node.
func threePods(labeled string) []target.PodState {
	var states []target.PodState
	for i, name := range []string{"a", "b", "c"} {
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}
		pod.Spec.NodeName = []string{"node-1", "node-1", "node-2"}[i]
		if slices.Contains(strings.Fields(labeled), name) {
			pod.Labels = map[string]string{target.ActiveLabel: "true"}
		}
		states = append(states, target.PodState{Pod: pod, IsSelf: name == "b"})
	}
	return states
}

func TestRoutingAfterATrial(t *testing.T) {
	allPods := target.Traits{Product: target.ProductOpenBao}
	for name, c := range map[string]struct {
		labeled, routed string
		fixedAfter      time.Duration // 0 means never
		budget          time.Duration
		traits          target.Traits
		err             error
		want            report.Status
		message         string
	}{
		"correct":    {labeled: "b", routed: "b", want: report.Passed},
		"dual stack": {labeled: "b", routed: "b b", want: report.Passed},
		"frozen labels": {labeled: "a", routed: "a", want: report.Failed,
			message: "pod b is active, but the label vault-active=true is on a, and Service vault-active routes to a"},
		"two labels":       {labeled: "a b", routed: "b", want: report.Failed, message: "is on a and b"},
		"two endpoints":    {labeled: "b", routed: "a b", want: report.Failed, message: "routes to a and b"},
		"no endpoint":      {labeled: "b", want: report.Failed, message: "routes to no pod"},
		"after a back-off": {labeled: "a", routed: "a", fixedAfter: 35 * time.Second, want: report.Passed},
		"over budget": {labeled: "a", routed: "a", fixedAfter: 20 * time.Second, budget: 8 * time.Second,
			want: report.Failed, message: "want that corrected within 8s"},
		"a Service for all pods": {routed: "a b c", traits: allPods, want: report.Passed},
		"a Service for one pod":  {routed: "a", traits: allPods, want: report.Failed, message: "routes to a"},
		"a failed request":       {labeled: "b", err: errors.New("timeout"), want: report.Inconclusive, message: "timeout"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := simulatedCase(1), time.Now()
			r.Target = &target.Target{ActiveService: "vault-active"}
			now := func(pods string) string {
				if c.fixedAfter > 0 && time.Since(began) >= c.fixedAfter {
					return "b"
				}
				return pods
			}
			err := routingWait{r: r, traits: c.traits,
				states: func(context.Context) ([]target.PodState, error) { return threePods(now(c.labeled)), nil },
				endpoints: func(context.Context) (all []target.Endpoint, _ error) {
					for name := range strings.FieldsSeq(now(c.routed)) {
						all = append(all, target.Endpoint{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}})
					}
					return all, c.err
				},
			}.afterTrial(t.Context(), outage(time.Second), nil, c.budget)
			if statusOf(err) != c.want || err != nil && !strings.Contains(err.Error(), c.message) {
				t.Errorf("%s: %s (%v), want %s with %q", name, statusOf(err), err, c.want, c.message)
			}
		})
	}
}

func TestOnlyStandbys(t *testing.T) {
	for name, want := range map[string]bool{"a": true, "b": false, "node-1": false, "node-2": true, "a, b, c": false} {
		if got := onlyStandbys(name, threePods("")); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
