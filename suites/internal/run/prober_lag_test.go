package run

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// CPU starvation of the prober does not explain a slow Vault on other machines.
func TestApart(t *testing.T) {
	vaults := []corev1.Pod{{Spec: corev1.PodSpec{NodeName: "a"}}, {Spec: corev1.PodSpec{NodeName: "b"}}}
	for name, c := range map[string]struct {
		boots map[string]string // by node
		want  bool
	}{
		"kind":                          {map[string]string{"a": "1", "b": "1", "prober": "1"}, false},
		"separate machines":             {map[string]string{"a": "1", "b": "2", "prober": "3"}, true},
		"one of them is the prober's":   {map[string]string{"a": "1", "b": "2", "prober": "1"}, true},
		"no boot IDs":                   {map[string]string{"a": "", "b": "", "prober": ""}, false},
		"no boot ID for the prober":     {map[string]string{"a": "1", "b": "2", "prober": ""}, false},
		"a node that is gone":           {map[string]string{"a": "1", "prober": "1"}, false},
		"a missing and a separate node": {map[string]string{"a": "2", "prober": "1"}, true},
	} {
		var nodes []corev1.Node
		for node, boot := range c.boots {
			nodes = append(nodes, corev1.Node{Name: node, Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: boot}}})
		}
		if got := onSeparateMachines(nodes, "prober", vaults); got != c.want {
			t.Errorf("%s: apart is %t, want %t", name, got, c.want)
		}
	}
}
