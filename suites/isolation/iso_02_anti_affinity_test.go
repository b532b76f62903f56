package isolation

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestDistinctNodes(t *testing.T) {
	for name, c := range map[string]struct {
		pods []corev1.Pod
		want string
	}{
		"right":   {[]corev1.Pod{pod("v", "vault-0", "a", ""), pod("v", "vault-1", "b", "")}, ""},
		"shared":  {[]corev1.Pod{pod("v", "vault-0", "a", ""), pod("v", "vault-1", "a", "")}, "vault-0 and vault-1 are both on node a"},
		"pending": {[]corev1.Pod{pod("v", "vault-0", "", "")}, "vault-0 is not scheduled on a node"},
		"none":    {nil, "no Vault pod"},
	} {
		err := resultOf(c.pods, runOnDistinctNodes())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestRefused(t *testing.T) {
	r := &conformance.Case{}
	if err := resultOf(decision{message: "0/5 nodes are available: 3 node(s) didn't match pod anti-affinity rules."}, bePendingForAntiAffinity(r)); err != nil {
		t.Error(err)
	}
	for name, d := range map[string]decision{
		"scheduled":            {node: "a"},
		"for another reason":   {message: "0/5 nodes are available: 3 node(s) didn't match Pod's node affinity/selector."},
		"for no reason at all": {},
	} {
		if err := resultOf(d, bePendingForAntiAffinity(r)); !conformance.IsFailure(err) {
			t.Errorf("%s: %v, want it to fail", name, err)
		}
	}
	// The scheduler names the first reason of each node only.
	for _, message := range []string{"0/5 nodes are available: 3 Insufficient cpu.", "0/5 nodes are available: 3 Too many pods.", "0/5 nodes are available: 3 node(s) were unschedulable."} {
		if err := resultOf(decision{message: message, apart: true}, bePendingForAntiAffinity(r)); err == nil || conformance.IsFailure(err) {
			t.Errorf("%s %v, want inconclusive", message, err)
		}
		if err := resultOf(decision{message: message}, bePendingForAntiAffinity(r)); !conformance.IsFailure(err) || !strings.Contains(err.Error(), "which the Vault pods do not have") {
			t.Errorf("%s Without anti-affinity: %v, want it to fail", message, err)
		}
	}
}

func TestDecisionOn(t *testing.T) {
	p := pod("v", "twin", "", "")
	if d := decisionOn(&p); d != (decision{}) {
		t.Errorf("a pod that the scheduler has not processed counts as decided: %+v", d)
	}
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "why"}}
	if d := decisionOn(&p); d.message != "why" || d.apart {
		t.Errorf("decision %+v", d)
	}
	p.Labels = map[string]string{"app": "vault"}
	for app, want := range map[string]bool{"vault": true, "web": false} {
		p.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
			{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}},
		}}}
		if d := decisionOn(&p); d.apart != want {
			t.Errorf("anti-affinity to %s selects the pod's own labels: %t, want %t", app, d.apart, want)
		}
	}
}

func TestExtraReplicaLooksLikeAReplica(t *testing.T) {
	anti := &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: corev1.LabelHostname}}}
	template := corev1.PodTemplateSpec{
		Labels: map[string]string{"app.kubernetes.io/name": "vault"},
		Spec:   corev1.PodSpec{NodeSelector: map[string]string{"dedicated": "vault"}, Affinity: &corev1.Affinity{PodAntiAffinity: anti}},
	}
	replica := extraReplica(template, []corev1.Pod{pod("v", "vault-0", "a", ""), pod("v", "vault-1", "b", "")}, "run-1", "prober")
	required := replica.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	switch {
	case replica.Labels["app.kubernetes.io/name"] != "vault" || replica.Labels[target.RunLabel] != "run-1":
		t.Errorf("labels %v: the scheduler or the clean-up would miss it", replica.Labels)
	case len(replica.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution) != 1:
		t.Error("the twin lost the anti-affinity")
	case len(required.NodeSelectorTerms) != 2:
		t.Errorf("the twin may go to %v, want the two nodes with Vault pods", required)
	case len(replica.Spec.ReadinessGates) == 0:
		t.Error("the twin could become Ready")
	case len(replica.Spec.Volumes) != 1 || replica.Spec.Volumes[0].ConfigMap == nil || replica.Spec.Volumes[0].ConfigMap.Optional != nil ||
		len(replica.Spec.Containers[0].VolumeMounts) != 1 || replica.Spec.Containers[0].VolumeMounts[0].Name != replica.Spec.Volumes[0].Name:
		t.Error("the twin could get an address, which a Service may publish")
	}
	template.Spec.Affinity = nil
	if extraReplica(template, nil, "r", "prober").Spec.Affinity.PodAntiAffinity != nil {
		t.Error("the twin has an anti-affinity that the template lacks")
	}
}
