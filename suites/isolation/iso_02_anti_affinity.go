package isolation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// scheduleTimeout is how long the scheduler may take to process the test pod. When idle, it takes well under a second.
const scheduleTimeout = 30 * time.Second

// absent is the name of a volume whose source does not exist.
const absent = "absent"

var iso02 = conformance.Check{
	ID: "ISO-02", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Needs: conformance.NeedStandby,
	Title:     "two Vault pods cannot share a node",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the pods have required anti-affinity, or a spread constraint with a minDomains of N: N pods run on N nodes, and an extra pod restricted to those nodes stays Pending",
	Source:    "vault-helm values.yaml, server.affinity",
	Observe:   "reads the nodes of the Vault pods, and creates a test pod with the same labels and scheduling constraints that is restricted to those nodes",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Two Vault pods can run on the same node",
		Impact:  "Losing that node can cost the cluster its quorum.",
		Fix: "A restarted pod stays Pending unless there is a node for each Vault pod. Provide those nodes, and then " +
			"use required pod anti-affinity.",
		Example: `affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
`,
	},
}

var _ = conformance.Assert(iso02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the nodes of the Vault pods")
	pods := conformance.Observe(r.Target.Pods(ctx))
	g.Expect(pods).To(runOnDistinctNodes())
	if own := ownNodes(pods, conformance.Observe(r.Target.Nodes(ctx))); own != "" {
		r.Note("%s runs each pod on its own node, regardless of affinity", own)
		return nil
	}

	p := placementOf(r.Target, conformance.Observe(r.Target.Template(ctx)))
	g.Expect(p).To(conformance.Matcher(placement.schedulable))
	if keys, _ := p.antiAffinityKeys(); len(keys) == 0 && p.otherSeparation() != "" {
		r.Note("%s gives each pod its own node", p.otherSeparation())
		return nil
	}

	r.By("scheduling an extra replica on those nodes")
	replica := extraReplica(p.PodTemplateSpec, pods, r.ID, cmp.Or(r.ProberImage, r.Target.ImageIn(p.Spec)))
	helpers := kube.Helpers{Client: r.Target.Client, Namespace: r.Target.Namespace, Purpose: "test"}
	r.DeferCleanup(helpers.PodCleanup(replica.Name))
	conformance.Observe(helpers.CreatePod(ctx, replica))
	replica = conformance.Observe(helpers.WaitPod(ctx, replica.Name, scheduleTimeout, processedByScheduler))
	g.Expect(decisionOn(replica)).To(bePendingForAntiAffinity(r))
	return nil
})

var _ = conformance.Lint(iso02, conformance.Static{
	Body: ofPlacement(requiresAntiAffinity), Remaining: "the nodes that the pods run on", Settings: []string{"podAntiAffinity", "affinity", "nodeName"},
})

func requiresAntiAffinity(p placement) error {
	keys, ineffective := p.antiAffinityKeys()
	if err := p.schedulable(); err != nil || len(keys) > 0 || p.otherSeparation() != "" {
		return err
	}
	if ineffective != "" {
		return antiAffinityWithoutEffect.With("podAntiAffinity").Errorf("", "the required podAntiAffinity %s, so the anti-affinity does not keep the Vault pods on different nodes", ineffective)
	}
	return noAntiAffinity.Errorf("", "the pod template has no required podAntiAffinity that selects the Vault pods, want one on kubernetes.io/hostname (server.affinity in HashiCorp's chart)")
}

// runOnDistinctNodes succeeds if each pod currently runs on a different node.
func runOnDistinctNodes() OmegaMatcher {
	return conformance.Matcher(func(pods []corev1.Pod) error {
		if len(pods) == 0 {
			return errors.New("there is no Vault pod")
		}
		onNode := map[string]string{}
		for _, p := range pods {
			if p.Spec.NodeName == "" {
				return fmt.Errorf("Vault pod %s is not scheduled on a node, want each pod on a different node", p.Name)
			}
			if other := onNode[p.Spec.NodeName]; other != "" {
				return fmt.Errorf("Vault pods %s and %s are both on node %s, want each pod on a different node", other, p.Name, p.Spec.NodeName)
			}
			onNode[p.Spec.NodeName] = p.Name
		}
		return nil
	})
}

// extraReplica returns a test pod that the scheduler treats as another replica, restricted to the nodes that already run
// Vault. It omits resource requests, persistent volumes and topology spread, so that only anti-affinity can keep it
// Pending. If it is scheduled, it never gets an IP address, so no client or peer can reach it, even through a Service
// that publishes unready pods. The image is never started, but the cluster must admit it.
func extraReplica(template corev1.PodTemplateSpec, pods []corev1.Pod, run, image string) *corev1.Pod {
	var nodes []string
	for _, p := range pods {
		nodes = append(nodes, p.Spec.NodeName)
	}
	slices.Sort(nodes)
	terms := make([]corev1.NodeSelectorTerm, 0, len(nodes))
	for _, n := range nodes { // matchFields allows one value per term
		terms = append(terms, corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{
			{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{n}},
		}})
	}
	affinity := &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: terms},
	}}
	if template.Spec.Affinity != nil {
		affinity.PodAntiAffinity = template.Spec.Affinity.PodAntiAffinity.DeepCopy()
	}
	spec := unreadyPodSpec("pause", image)
	spec.NodeSelector, spec.Tolerations, spec.Affinity = template.Spec.NodeSelector, template.Spec.Tolerations, affinity
	// The kubelet assigns an IP address only after it mounts the volumes, and this ConfigMap does not exist.
	spec.Volumes = []corev1.Volume{{Name: absent,
		ConfigMap: &corev1.ConfigMapVolumeSource{Name: "vaultproof-" + absent + "-" + run}}}
	spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: absent, MountPath: "/" + absent}}
	podLabels := labels.Merge(template.Labels, labels.Set{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run})
	return &corev1.Pod{Name: "vaultproof-twin-" + run, Labels: podLabels, Spec: spec}
}

// decision is the scheduler's result for the test pod.
type decision struct {
	node    string // empty while it is Pending
	message string // why it is Pending
	// apart means that, after admission, the pod has required anti-affinity to the Vault pods.
	apart bool
}

// processedByScheduler reports whether a pod is scheduled or marked unschedulable.
func processedByScheduler(pod *corev1.Pod) (bool, error) {
	d := decisionOn(pod)
	return d.node != "" || d.message != "", nil
}

func decisionOn(pod *corev1.Pod) decision {
	d := decision{node: pod.Spec.NodeName, apart: keepsApart(pod)}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Reason == corev1.PodReasonUnschedulable {
			d.message = c.Message
		}
	}
	return d
}

// keepsApart reports whether a pod has required anti-affinity to pods with its own labels.
func keepsApart(pod *corev1.Pod) bool {
	p := placement{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec, namespace: pod.Namespace}
	keys, _ := p.antiAffinityKeys()
	return len(keys) > 0
}

// bePendingForAntiAffinity succeeds if anti-affinity kept the test pod Pending. The scheduler reports only the first reason for each
// node, so a reason such as insufficient CPU or too many pods can hide an existing anti-affinity.
func bePendingForAntiAffinity(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(d decision) error {
		const want = "want required anti-affinity on kubernetes.io/hostname"
		switch {
		case d.node != "":
			return noAntiAffinity.Errorf("", "a test pod with Vault's scheduling constraints was scheduled on node %s, which already runs a Vault pod; %s to keep it Pending", d.node, want)
		case strings.Contains(d.message, "anti-affinity"):
			return nil
		case d.apart:
			return r.Inconclusive("the test pod is Pending, but not because of anti-affinity: %q; make room for one more pod on the nodes that run Vault", d.message)
		}
		return fmt.Errorf("the test pod is Pending, but not because of anti-affinity, which the Vault pods do not have: %q; %s", d.message, want)
	})
}
