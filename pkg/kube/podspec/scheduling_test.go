package podspec

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// nodePool has one node for each of the three pods, and a spare node. All PVCs share one volume definition.
type nodePool struct {
	*cluster
	nodes     [4]corev1.Node
	volume    corev1.PersistentVolume
	neighbors []runtime.Object

	claimAnnotations map[string]string
}

func newNodePool() *nodePool {
	p := &nodePool{cluster: newCluster()}
	p.volume.Name = "volume"
	for i := range p.nodes {
		node := &p.nodes[i]
		node.Name = fmt.Sprint("node-", i)
		node.Labels = map[string]string{corev1.LabelHostname: node.Name, "pool": "vault"}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		node.Status.Allocatable = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("9"), corev1.ResourceCPU: resource.MustParse("2")}
	}
	onePerNode := []corev1.PodAffinityTerm{{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{}}}
	p.vault().Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}
	for i := range p.pods {
		spec := &p.pods[i].Spec
		spec.NodeName, spec.NodeSelector = p.nodes[i].Name, map[string]string{"pool": "vault"}
		spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: onePerNode}}
		spec.Tolerations = []corev1.Toleration{{Key: "dedicated", Operator: corev1.TolerationOpExists}}
		spec.Containers[1].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}
	}
	return p
}

func (p *nodePool) check(t *testing.T) error {
	return CheckScheduling(t.Context(), p.clientOfAll(t), "vault", nil, p.pods...)
}

func (p *nodePool) clientOfAll(t *testing.T) *fake.Clientset {
	objects := append(p.neighbors, &p.volume)
	for i := range p.nodes {
		objects = append(objects, &p.nodes[i])
	}
	for _, pod := range p.pods {
		objects = append(objects, &corev1.PersistentVolumeClaim{
			Namespace: "vault", Name: "data-" + pod.Name, Annotations: p.claimAnnotations,
			Spec: corev1.PersistentVolumeClaimSpec{VolumeName: p.volume.Name},
		})
	}
	client := p.client(t)
	for _, object := range objects {
		if err := client.Tracker().Add(object); err != nil {
			t.Fatal(err)
		}
	}
	return client
}

func TestCheckScheduling(t *testing.T) {
	type edit = func(*nodePool)
	cordon := func(i int) edit { return func(p *nodePool) { p.nodes[i].Spec.Unschedulable = true } }
	taint := func(key string, effect corev1.TaintEffect) edit {
		return func(p *nodePool) { p.nodes[0].Spec.Taints = []corev1.Taint{{Key: key, Effect: effect}} }
	}
	local := func(p *nodePool) {
		onlyFirst := []corev1.NodeSelectorTerm{kube.OtherNodes([]string{"node-1", "node-2", "node-3"})}
		p.volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: onlyFirst}}
	}
	releasedRoles := func(p *nodePool) { deny("get persistentvolumes", "create pods")(p.cluster) }
	unready := func(p *nodePool) { p.nodes[0].Status.Conditions[0].Status = corev1.ConditionUnknown }
	relabeled := func(p *nodePool) { delete(p.nodes[0].Labels, "pool") }
	fullSpare := func(p *nodePool) { p.nodes[3].Status.Allocatable[corev1.ResourceCPU] = resource.MustParse("500m") }
	otherPool := func(p *nodePool) {
		change(func(c *cluster) { c.set.Spec.Template.Spec.NodeSelector = map[string]string{"pool": "new"} })(p.cluster)
	}
	spareInUsedZone := func(p *nodePool) {
		p.nodes[0].Labels["zone"], p.nodes[1].Labels["zone"], p.nodes[3].Labels["zone"] = "a", "b", "b"
		p.pods[0].Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
			MaxSkew: 1, TopologyKey: "zone", WhenUnsatisfiable: corev1.DoNotSchedule, LabelSelector: &metav1.LabelSelector{},
		}}
	}
	pending := func(edit func(*corev1.PodSpec)) func(*nodePool) {
		return func(p *nodePool) {
			p.set.Spec.Template.Spec = *p.pods[0].Spec.DeepCopy()
			p.set.Spec.Template.Spec.NodeName = ""
			change(func(c *cluster) { edit(&c.set.Spec.Template.Spec) })(p.cluster)
		}
	}
	request := func(name corev1.ResourceName, amount string) edit {
		return pending(func(spec *corev1.PodSpec) { spec.Containers[1].Resources.Requests[name] = resource.MustParse(amount) })
	}
	neighbor := func(p *nodePool) {
		pod := p.pods[0].DeepCopy()
		pod.Namespace, pod.Name, pod.Spec.Affinity = "shop", "shop", nil
		pod.Spec.Containers[0].Ports = []corev1.ContainerPort{{HostPort: 8200}}
		p.neighbors = append(p.neighbors, pod)
	}
	hostPort := pending(func(spec *corev1.PodSpec) { spec.Containers[1].Ports = []corev1.ContainerPort{{HostPort: 8200}} })
	gated := pending(func(spec *corev1.PodSpec) { spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "approval"}} })
	onePerPool := pending(func(spec *corev1.PodSpec) {
		spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].TopologyKey = "pool"
	})
	nextToCache := pending(func(spec *corev1.PodSpec) {
		spec.Affinity.PodAffinity = &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey: "pool", LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "cache"}},
		}}}
	})
	overRacks := pending(func(spec *corev1.PodSpec) {
		spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{TopologyKey: "rack", WhenUnsatisfiable: corev1.DoNotSchedule}}
	})
	for name, c := range map[string]struct {
		edits []edit
		want  string
	}{
		"healthy nodes":                    {[]edit{local, releasedRoles}, ""},
		"tolerated taint":                  {[]edit{local, taint("dedicated", corev1.TaintEffectNoSchedule)}, ""},
		"soft taint":                       {[]edit{local, taint("old", corev1.TaintEffectPreferNoSchedule)}, ""},
		"node that was just uncordoned":    {[]edit{local, taint(corev1.TaintNodeUnschedulable, corev1.TaintEffectNoSchedule)}, ""},
		"cordon with a spare node":         {[]edit{cordon(0)}, ""},
		"cordon with a local volume":       {[]edit{cordon(0), local}, "can mount the volume of PVC data-vault-0"},
		"cordon with an unreadable volume": {[]edit{cordon(0), releasedRoles}, "may be bound to that node"},
		"cordon without a spare node":      {[]edit{cordon(0), cordon(3)}, "kubectl --context CONTEXT uncordon node-0"},
		"cordon with a full spare node":    {[]edit{cordon(0), fullSpare}, "resource requests"},
		"cordon of a zone's only node":     {[]edit{cordon(0), spareInUsedZone}, "topology spread"},
		"two cordons with one spare node":  {[]edit{cordon(0), cordon(1)}, "node node-1 of pod vault-1 is cordoned"},
		"disk pressure":                    {[]edit{local, taint(corev1.TaintNodeDiskPressure, corev1.TaintEffectNoSchedule)}, "disk-pressure"},
		"unready node":                     {[]edit{local, unready}, "is not Ready"},
		"relabeled node":                   {[]edit{local, relabeled}, "node selector"},
		"pending selector":                 {[]edit{otherPool}, "no other node accepts"},
		"pending selector without dry run": {[]edit{otherPool, releasedRoles}, "no other node accepts"},

		"request that fits":               {[]edit{local, request("cpu", "2")}, ""},
		"request that no node meets":      {[]edit{request("cpu", "4")}, "has 2 of cpu left, and the pod requests 4"},
		"request without dry run":         {[]edit{request("cpu", "4"), releasedRoles}, "requests 4"},
		"request next to a neighbor":      {[]edit{local, neighbor, request("cpu", "2")}, "has 1 of cpu left"},
		"request that a spare node meets": {[]edit{neighbor, request("cpu", "2")}, ""},
		"resource that no node has":       {[]edit{request("example.com/hsm", "1")}, "example.com/hsm"},
		"host port in use":                {[]edit{local, neighbor, hostPort}, "host port 8200 to pod shop/shop"},
		"scheduling gate":                 {[]edit{gated}, "scheduling gate"},
		"wider anti-affinity":             {[]edit{onePerPool}, "anti-affinity with pod vault/vault-1"},
		"affinity to a missing pod":       {[]edit{nextToCache}, "podAffinity"},
		"spread over a missing label":     {[]edit{overRacks}, "lacks the label rack"},
	} {
		pool := newNodePool()
		for _, apply := range c.edits {
			apply(pool)
		}
		err := pool.check(t)
		if c.want == "" && err != nil {
			t.Errorf("%s: unexpected error: %v", name, err)
		}
		if c.want != "" && (!errors.Is(err, ErrUnschedulable) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want ErrUnschedulable with %q", name, err, c.want)
		}
	}
}

func TestCheckSchedulingRequiresEvidence(t *testing.T) {
	pool := newNodePool()
	deny("list nodes")(pool.cluster)
	if pool.check(t) == nil {
		t.Error("the check passed although it could not read the nodes")
	}
}

func TestAdmissionCanChangeTheResourcesOfAnUnchangedTemplate(t *testing.T) {
	for want, added := range map[string]corev1.ResourceRequirements{
		"memory limit of 16Mi": {Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("16Mi")}},
		"requests 4":           {Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4")}},
	} {
		pool := newNodePool()
		pool.vault().Resources = added // the fake admission returns the template, which is still the current revision
		if err := pool.check(t); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
