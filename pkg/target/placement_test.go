package target

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The zones include those that pods could be scheduled to, because a Vault in one of three zones could be spread.
func TestZonesForVault(t *testing.T) {
	node := func(name, zone, pool string, taints ...corev1.Taint) corev1.Node {
		return corev1.Node{Name: name, Labels: map[string]string{ZoneLabel: zone, "pool": pool}, Spec: corev1.NodeSpec{Taints: taints}}
	}
	dedicated := corev1.Taint{Key: "dedicated", Value: "vault", Effect: corev1.TaintEffectNoSchedule}
	cordon := corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}
	nodes := []corev1.Node{
		node("1", "a", "vault", dedicated), node("2", "b", "vault", dedicated, cordon), node("3", "c", "web"), node("4", "", "vault"),
	}
	tolerant := []corev1.Toleration{{Key: "dedicated", Operator: corev1.TolerationOpExists}}
	pool := &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "pool", Operator: corev1.NodeSelectorOpIn, Values: []string{"vault"}}}}},
	}}}
	for name, c := range map[string]struct {
		spec corev1.PodSpec
		pods []corev1.Pod
		want []string
	}{
		"anywhere":           {corev1.PodSpec{Tolerations: tolerant}, nil, []string{"a", "b", "c"}},
		"no toleration":      {corev1.PodSpec{}, nil, []string{"c"}},
		"where a pod is":     {corev1.PodSpec{}, []corev1.Pod{{Spec: corev1.PodSpec{NodeName: "1"}}}, []string{"a", "c"}},
		"a pool by selector": {corev1.PodSpec{Tolerations: tolerant, NodeSelector: map[string]string{"pool": "vault"}}, nil, []string{"a", "b"}},
		"a pool by affinity": {corev1.PodSpec{Tolerations: tolerant, Affinity: pool}, nil, []string{"a", "b"}},
	} {
		if got := zonesFor(c.spec, c.pods, nodes); !slices.Equal(got, c.want) {
			t.Errorf("%s: zones %v, want %v", name, got, c.want)
		}
	}
}

func TestProducts(t *testing.T) {
	enterprise := false
	for name, c := range map[string]struct {
		health health
		want   string
	}{
		"Vault":          {health{Version: "1.21.1", Enterprise: &enterprise}, ProductVault},
		"Vault 2":        {health{Version: "2.0.4", Enterprise: &enterprise}, ProductVault},
		"an older Vault": {health{Version: "1.13.2"}, ProductVault},
		"OpenBao":        {health{Version: "2.0.0"}, ProductOpenBao},
	} {
		if got := productOf(c.health); got != c.want {
			t.Errorf("%s is detected as %s", name, got)
		}
	}
	for version, want := range map[string]bool{"2.5.0": true, "2.10.1": true, "3.0": true, "2.4.9": false, "2": false, "": false} {
		if got := atLeast(version, firstStandbyReads); got != want {
			t.Errorf("%q is at least 2.5: %t", version, got)
		}
	}
}
