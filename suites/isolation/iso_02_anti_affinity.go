package isolation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// scheduleTimeout is how long the scheduler may take to process the test pod. When idle, it takes well under a second.
const scheduleTimeout = 30 * time.Second

// absent is the name of a volume whose source does not exist.
const absent = "absent"

var iso02 = conformance.Check{
	ID: "ISO-02", Area: area, Level: conformance.Must, Manner: conformance.OwnPods, Needs: conformance.NeedStandby,
	Assertion: "the pods have required anti-affinity on hostname: N pods run on N nodes, and an extra pod restricted to those nodes stays Pending",
	Source:    "vault-helm values.yaml, server.affinity",
	Observe:   "reads the nodes of the Vault pods, and creates a test pod with the same labels and scheduling constraints that is restricted to those nodes",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Two Vault pods can run on the same node",
		Impact:  "Losing that node can cost the cluster its quorum.",
		Fix:     "Use required pod anti-affinity so that each pod runs on a different node.",
		Example: `affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
`,
	},
}

var _ = conformance.It(iso02, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := distinctNodes(pods); err != nil {
		return err
	}
	nodes, err := r.Target.Nodes(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if own := ownNodes(pods, nodes); own != "" {
		r.Note("%s runs each pod on its own node, regardless of affinity", own)
		return nil
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	twin := twinOf(template, pods, r.ID, r.ProberImage)
	client := r.Target.Client.CoreV1().Pods(r.Target.Namespace)
	r.DeferCleanup(func(ctx context.Context) error {
		err := client.Delete(ctx, twin.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting the test pod %s/%s: %w", r.Target.Namespace, twin.Name, err)
		}
		return nil
	})
	if _, err := kube.CreatePod(ctx, client, twin, metav1.CreateOptions{}); err != nil {
		return r.ObservationError(fmt.Errorf("creating the test pod %s/%s: %w", r.Target.Namespace, twin.Name, err))
	}
	seen, err := awaitScheduler(ctx, r.Target, twin.Name)
	if err != nil {
		return r.ObservationError(err)
	}
	return refused(r, seen)
})

// distinctNodes verifies that each pod currently runs on a different node.
func distinctNodes(pods []corev1.Pod) error {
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
}

// twinOf returns a test pod that the scheduler treats as another replica, restricted to the nodes that already run
// Vault. It omits resource requests, persistent volumes and topology spread, so that only anti-affinity can keep it
// Pending. If it is scheduled, it never gets an IP address, so no client or peer can reach it, even through a Service
// that publishes unready pods. The image is never started, but the cluster must admit it.
func twinOf(template corev1.PodTemplateSpec, pods []corev1.Pod, run, image string) *corev1.Pod {
	yes, no, grace := true, false, int64(0)
	marks := map[string]string{}
	for key, value := range template.Labels {
		marks[key] = value
	}
	marks[target.ManagedBy], marks[target.RunLabel] = target.ManagedByValue, run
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
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "vaultproof-twin-" + run, Labels: marks},
		Spec: corev1.PodSpec{
			NodeSelector: template.Spec.NodeSelector, Tolerations: template.Spec.Tolerations, Affinity: affinity,
			AutomountServiceAccountToken: &no, EnableServiceLinks: &no, TerminationGracePeriodSeconds: &grace,
			RestartPolicy: corev1.RestartPolicyNever,
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   &yes, // the UID comes from the image, or from OpenShift's range for the namespace
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			// The kubelet assigns an IP address only after it mounts the volumes, and this ConfigMap does not exist.
			Volumes: []corev1.Volume{{Name: absent, VolumeSource: corev1.VolumeSource{
				ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "vaultproof-" + absent + "-" + run}},
			}}},
			// As a further safeguard, this gate keeps the pod unready.
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: "vaultproof.dev/never"}},
			Containers: []corev1.Container{{
				Name: "pause", Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
				VolumeMounts: []corev1.VolumeMount{{Name: absent, MountPath: "/" + absent}},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes,
					Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

// decision is the scheduler's result for the test pod.
type decision struct {
	node    string // empty while it is Pending
	message string // why it is Pending
	// apart means that, after admission, the pod has required anti-affinity to the Vault pods.
	apart bool
}

// awaitScheduler waits until the test pod is scheduled or marked unschedulable.
func awaitScheduler(ctx context.Context, t *target.Target, name string) (decision, error) {
	ctx, cancel := context.WithTimeout(ctx, scheduleTimeout)
	defer cancel()
	var seen decision
	err := wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		pod, err := t.Client.CoreV1().Pods(t.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, fmt.Errorf("reading the test pod %s: %w", name, err)
		}
		seen = decisionOn(pod)
		return seen.node != "" || seen.message != "", nil
	})
	if err != nil {
		return seen, fmt.Errorf("the scheduler did not process the test pod %s within %s: %w", name, scheduleTimeout, err)
	}
	return seen, nil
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
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil {
		return false
	}
	return slices.ContainsFunc(pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution, func(t corev1.PodAffinityTerm) bool {
		selector, err := metav1.LabelSelectorAsSelector(t.LabelSelector)
		return err == nil && selector.Matches(labels.Set(pod.Labels))
	})
}

// refused verifies that anti-affinity kept the test pod Pending. The scheduler reports only the first reason for each
// node, so a reason such as insufficient CPU or too many pods can hide an existing anti-affinity.
func refused(r *conformance.Case, d decision) error {
	const want = "want required anti-affinity on kubernetes.io/hostname"
	switch {
	case d.node != "":
		return fmt.Errorf("a test pod with Vault's scheduling constraints was scheduled on node %s, which already runs a Vault pod; %s to keep it Pending", d.node, want)
	case strings.Contains(d.message, "anti-affinity"):
		return nil
	case d.apart:
		return r.Inconclusive("the test pod is Pending, but not because of anti-affinity: %q; make room for one more pod on the nodes that run Vault", d.message)
	}
	return fmt.Errorf("the test pod is Pending, but not because of anti-affinity, which the Vault pods do not have: %q; %s", d.message, want)
}
