package podspec

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// expectRefusal requires an error with a text, or none if that is empty.
func expectRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" {
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
	} else {
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring(want)))
	}
}

func volumeOn(nodes ...string) func(*nodePool) {
	term := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
		{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: nodes},
	}}
	required := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}
	return func(p *nodePool) { p.volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: required} }
}

// shopPod adds the pod of another team. Each node has two CPUs, and each Vault pod requests one.
func shopPod(node, cpu string, edits ...func(*corev1.Pod)) func(*nodePool) {
	return func(p *nodePool) {
		pod := &corev1.Pod{Namespace: "shop", Name: "shop" + node}
		requests := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu)}
		pod.Spec.NodeName = node
		pod.Spec.Containers = []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: requests}}}
		for _, edit := range edits {
			edit(pod)
		}
		p.neighbors = append(p.neighbors, pod)
	}
}

func prioritized(p *nodePool) {
	for i := range p.pods {
		p.pods[i].Spec.Priority = new(int32(1000))
	}
}

func TestAReplacementPreemptsNoPod(t *testing.T) {
	type edit = func(*nodePool)
	larger := func(p *nodePool) {
		p.set.Spec.Template.Spec = *p.pods[0].Spec.DeepCopy()
		p.set.Spec.Template.Spec.NodeName = ""
		change(func(c *cluster) { c.vault().Resources.Requests[corev1.ResourceCPU] = resource.MustParse("2") })(p.cluster)
	}
	cordoned := func(p *nodePool) { p.nodes[0].Spec.Unschedulable = true }
	for name, c := range map[string]struct {
		edits []edit
		drain bool
		want  string
	}{
		"the same request on a full node": {edits: []edit{volumeOn("node-0"), shopPod("node-0", "1")}},
		"a larger request":                {edits: []edit{volumeOn("node-0"), shopPod("node-0", "1"), larger}, want: "pods on node node-0"},
		"a larger one with a free node":   {edits: []edit{shopPod("node-0", "1"), larger}},
		"a cordon with a full spare node": {edits: []edit{shopPod("node-3", "2"), cordoned}, want: "pods on node node-3"},
		"a drain to a full node":          {edits: []edit{shopPod("node-3", "2")}, drain: true, want: "pods on node node-3"},
		"a drain to a free node":          {edits: []edit{shopPod("node-3", "1")}, drain: true},
		"a drain with a local volume":     {edits: []edit{shopPod("node-3", "2"), volumeOn("node-0")}, drain: true},
	} {
		t.Run(name, func(t *testing.T) {
			pool := newNodePool()
			prioritized(pool)
			for _, apply := range c.edits {
				apply(pool)
			}
			client := pool.clientOfAll(t)
			err := CheckScheduling(t.Context(), client, "vault", nil, pool.pods[0])
			if c.drain {
				err = CheckDrain(t.Context(), client, "vault", pool.pods[0])
			}
			expectRefusal(t, err, c.want)
			NewWithT(t).Expect(errors.Is(err, ErrUnschedulable)).To(BeFalse(), "an autoscaler does not prevent a preemption")
		})
	}
}

func TestPendingPodsTakeTheRoomOfADeletedPod(t *testing.T) {
	type edit = func(*nodePool)
	const taken = "Pending pods (shop/shop)"
	neverPreempts := func(p *nodePool) { p.pods[0].Spec.PreemptionPolicy = new(corev1.PreemptNever) }
	higher := func(p *corev1.Pod) { p.Spec.Priority = new(int32(2000)) }
	nominated := func(p *corev1.Pod) { p.Status.NominatedNodeName = "node-0" }
	otherPool := func(p *corev1.Pod) { p.Spec.NodeSelector = map[string]string{"pool": "gpu"} }
	gated := func(p *corev1.Pod) { p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "quota"}} }
	missingClaim := func(p *corev1.Pod) {
		claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "missing"}
		p.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: claim}}
	}
	for name, c := range map[string]struct {
		edits []edit
		want  string
	}{
		"the same priority":            {[]edit{shopPod("", "2")}, taken},
		"a higher priority":            {[]edit{prioritized, shopPod("", "2", higher)}, taken},
		"a lower priority":             {[]edit{prioritized, shopPod("", "2")}, ""},
		"Vault does not preempt":       {[]edit{prioritized, neverPreempts, shopPod("", "2")}, taken},
		"a nominated pod":              {[]edit{shopPod("", "1500m", nominated)}, "has 500m of cpu left"},
		"one that fits next to Vault":  {[]edit{shopPod("", "1")}, ""},
		"one that is too large":        {[]edit{shopPod("", "3")}, ""},
		"one for other nodes":          {[]edit{shopPod("", "2", otherPool)}, ""},
		"one with a scheduling gate":   {[]edit{shopPod("", "2", gated)}, ""},
		"one that waits for its claim": {[]edit{shopPod("", "2", missingClaim)}, ""},
		"Vault can use another node":   {[]edit{shopPod("", "2"), volumeOn("node-0", "node-3")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			pool := newNodePool()
			volumeOn("node-0")(pool)
			for _, apply := range c.edits {
				apply(pool)
			}
			expectRefusal(t, CheckScheduling(t.Context(), pool.clientOfAll(t), "vault", nil, pool.pods[0]), c.want)
		})
	}
}
