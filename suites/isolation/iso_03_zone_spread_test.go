package isolation

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func zoned(name, zone string) corev1.Node {
	return node(name, map[string]string{target.ZoneLabel: zone, corev1.LabelHostname: name, "dedicated": "vault", "size": "8"})
}

var threeZones = []corev1.Node{zoned("n1", "a"), zoned("n2", "b"), zoned("n3", "c"), node("services", map[string]string{target.ZoneLabel: "d"})}

func TestZonesFor(t *testing.T) {
	pool := corev1.PodSpec{NodeSelector: map[string]string{"dedicated": "vault"}}
	if zones := zonesFor(threeZones, pool); len(zones) != 3 || zones[2] != "c" {
		t.Errorf("zones %v, want those of the pool", zones)
	}
	cordoned := append([]corev1.Node{}, threeZones...)
	cordoned[2].Spec.Unschedulable = true
	if zones := zonesFor(cordoned, pool); len(zones) != 2 {
		t.Errorf("zones %v, want cordoned nodes excluded", zones)
	}
	if zones := zonesFor([]corev1.Node{node("n1", map[string]string{"dedicated": "vault"})}, pool); len(zones) != 0 {
		t.Errorf("zones %v, want none for nodes without a zone label", zones)
	}
}

func TestSpreads(t *testing.T) {
	right := corev1.TopologySpreadConstraint{
		TopologyKey: target.ZoneLabel, MaxSkew: 1, WhenUnsatisfiable: corev1.DoNotSchedule,
		LabelSelector: &metav1.LabelSelector{MatchLabels: labels.Set{"component": "server"}},
	}
	template := func(edit func(*corev1.TopologySpreadConstraint)) placement {
		c := *right.DeepCopy()
		edit(&c)
		return placement{Labels: vaultLabels, Spec: corev1.PodSpec{TopologySpreadConstraints: []corev1.TopologySpreadConstraint{c}}}
	}
	expectError(t, "right", requireZoneSpread(template(func(*corev1.TopologySpreadConstraint) {})))
	expectError(t, "none", requireZoneSpread(placement{}), "are none; want one on topology.kubernetes.io/zone")
	for name, c := range map[string]struct {
		edit func(*corev1.TopologySpreadConstraint)
		want string
	}{
		"soft":        {func(c *corev1.TopologySpreadConstraint) { c.WhenUnsatisfiable = corev1.ScheduleAnyway }, "ScheduleAnyway"},
		"two more":    {func(c *corev1.TopologySpreadConstraint) { c.MaxSkew = 2 }, "maxSkew=2"},
		"by node":     {func(c *corev1.TopologySpreadConstraint) { c.TopologyKey = corev1.LabelHostname }, "kubernetes.io/hostname maxSkew=1"},
		"others":      {func(c *corev1.TopologySpreadConstraint) { c.LabelSelector.MatchLabels = labels.Set{"app": "web"} }, "for pods other than Vault's"},
		"no selector": {func(c *corev1.TopologySpreadConstraint) { c.LabelSelector = nil }, "for pods other than Vault's"},
		"unreadable": {func(c *corev1.TopologySpreadConstraint) {
			c.LabelSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "a", Operator: "Likes"}}
		}, "invalid selector"},
	} {
		expectError(t, name, requireZoneSpread(template(c.edit)), c.want)
	}
}

func TestSpread(t *testing.T) {
	on := func(nodes ...string) (pods []corev1.Pod) {
		for i, n := range nodes {
			pods = append(pods, pod("vault", "vault-"+string(rune('0'+i)), n, ""))
		}
		return pods
	}
	zones := []string{"a", "b", "c"}
	expectError(t, "one each", resultOf(on("n1", "n2", "n3"), beSpreadEvenly(threeZones, zones)))
	expectError(t, "two zones are left", resultOf(on("n1", "n2", "n1"), beSpreadEvenly(threeZones, zones[:2])))
	expectError(t, "two in one", resultOf(on("n1", "n1", "n2"), beSpreadEvenly(threeZones, zones)), "a has 2 (vault-0, vault-1)", "c has 0 ()")
	expectError(t, "all in one", resultOf(on("n1", "n1", "n1"), beSpreadEvenly(threeZones, zones)), "a has 3")
	expectError(t, "no zone", resultOf(on("n1", "n9"), beSpreadEvenly(threeZones, zones)), `vault-1 is on node "n9", which has no zone`)
	expectError(t, "pending", resultOf(on(""), beSpreadEvenly(threeZones, zones)), "vault-0")
	expectError(t, "no pod", resultOf(nil, beSpreadEvenly(threeZones, zones)), "no Vault pod")
}

func affine(name string, requirements ...corev1.NodeSelectorRequirement) corev1.PersistentVolume {
	v := corev1.PersistentVolume{Name: name, CreationTimestamp: metav1.NewTime(time.Date(2026, 3, 1, 2, 3, 4, 0, time.UTC))}
	if requirements != nil {
		v.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: requirements}}}}
	}
	return v
}

func nodeRequirement(key string, operator corev1.NodeSelectorOperator, values ...string) corev1.NodeSelectorRequirement {
	return corev1.NodeSelectorRequirement{Key: key, Operator: operator, Values: values}
}

func TestInZoneOfPod(t *testing.T) {
	p := pod("vault", "vault-0", "n1", "")
	for name, c := range map[string]struct {
		volume corev1.PersistentVolume
		want   []string
	}{
		"its zone":        {affine("pv", nodeRequirement(target.ZoneLabel, corev1.NodeSelectorOpIn, "a")), nil},
		"its node":        {affine("pv", nodeRequirement(corev1.LabelHostname, corev1.NodeSelectorOpIn, "n1")), nil},
		"network storage": {affine("pv"), nil},
		"not the others":  {affine("pv", nodeRequirement(target.ZoneLabel, corev1.NodeSelectorOpNotIn, "b", "c", "d")), nil},
		"another zone":    {affine("pv", nodeRequirement(target.ZoneLabel, corev1.NodeSelectorOpIn, "b")), []string{"volume pv of pod vault-0 (created 2026-03-01T02:03:04Z) is usable in zones [b]", "node n1 in zone a"}},
		"two zones":       {affine("pv", nodeRequirement(target.ZoneLabel, corev1.NodeSelectorOpIn, "a", "b")), nil},
		"two others":      {affine("pv", nodeRequirement(target.ZoneLabel, corev1.NodeSelectorOpIn, "b", "c")), []string{"zones [b, c]"}},
		"any zone":        {affine("pv", nodeRequirement(corev1.LabelHostname, corev1.NodeSelectorOpExists)), nil},
		"a node gone":     {affine("pv", nodeRequirement(corev1.LabelHostname, corev1.NodeSelectorOpIn, "n9")), []string{"zones []"}},
		"unreadable":      {affine("pv", nodeRequirement(corev1.LabelHostname, "Likes", "n1")), []string{"reading the node affinity of volume pv"}},
	} {
		expectError(t, name, resultOf([]podVolume{{p, c.volume}}, beUsableInZoneOfPod(threeZones)), c.want...)
	}
	expectError(t, "no volume", resultOf(nil, beUsableInZoneOfPod(threeZones)), "no persistent volume")
}

func TestAdmits(t *testing.T) {
	n := zoned("n1", "a")
	byName := corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: []corev1.NodeSelectorRequirement{nodeRequirement("metadata.name", corev1.NodeSelectorOpIn, "n1")}}}}
	large := corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}, {MatchExpressions: []corev1.NodeSelectorRequirement{nodeRequirement("size", corev1.NodeSelectorOpGt, "4")}}}}
	for name, selector := range map[string]corev1.NodeSelector{"by name": byName, "the second term": large} {
		if ok, err := kube.Admits(selector, n); !ok || err != nil {
			t.Errorf("%s: %v (%v)", name, ok, err)
		}
	}
	if ok, _ := kube.Admits(byName, zoned("n2", "a")); ok {
		t.Error("another name is admitted")
	}
	if ok, _ := kube.Admits(corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}}, n); ok {
		t.Error("an empty term admits a node; Kubernetes says that it matches none")
	}
}

func TestVolumesOf(t *testing.T) {
	p := pod("vault", "vault-0", "n1", "")
	p.Spec.Volumes = []corev1.Volume{
		{Name: "tmp"}, {Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-vault-0"}},
	}
	claim := &corev1.PersistentVolumeClaim{Namespace: "vault", Name: "data-vault-0", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}}
	volume := affine("pv")
	got, err := volumesOf(t.Context(), &target.Target{Namespace: "vault", Client: fake.NewClientset(claim, &volume)}, []corev1.Pod{p})
	if err != nil || len(got) != 1 || got[0].volume.Name != "pv" || got[0].pod.Name != "vault-0" {
		t.Errorf("volumes %+v (%v)", got, err)
	}
	_, err = volumesOf(t.Context(), &target.Target{Namespace: "vault", Client: fake.NewClientset(claim)}, []corev1.Pod{p})
	expectError(t, "no volume", err, `PersistentVolume "pv" of pod vault-0`)
	_, err = volumesOf(t.Context(), &target.Target{Namespace: "vault", Client: fake.NewClientset()}, []corev1.Pod{p})
	expectError(t, "no claim", err, "vault/data-vault-0")
}
