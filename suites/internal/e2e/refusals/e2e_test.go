//go:build e2e

package refusals

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

func TestOnePod(t *testing.T) {
	s := deploy(t, "refusals-one", 1)
	t.Run("without consent", func(t *testing.T) { s.requireRefusal(t, "RES-08,RES-14,RES-15", "--restart-only-pod") })
	s.consent = []string{"--restart-only-pod"}
	t.Run("pending request", func(t *testing.T) { s.pendingRequest(t, "RES-14") })
	t.Run("renamed port", func(t *testing.T) { s.renamedPort(t, "RES-14", "vault") })
	t.Run("waiting pod", s.waitingPod)
	t.Run("preemption", s.preemption)
	t.Run("unknown change", s.unknownChange)
	// This one is last, because the PVC cannot be kept.
	t.Run("deleted PVC", s.deletedClaim)
}

func TestThreePods(t *testing.T) {
	s := deploy(t, "refusals-three", 3)
	t.Run("pending request", func(t *testing.T) { s.pendingRequest(t, "REH-01,RES-01") })
	t.Run("renamed port", func(t *testing.T) { s.renamedPort(t, "REH-01,RES-01", "vault-active") })
	t.Run("policy without the API server", func(t *testing.T) { s.blockAPIServer(t) })
	t.Run("policy with a former address", func(t *testing.T) {
		former := networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.2/32"}}
		s.blockAPIServer(t, networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{former}})
	})
	t.Run("policy for all pods", func(t *testing.T) {
		pods := networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{}}
		s.blockAPIServer(t, networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{pods}})
	})
	t.Run("Role without one pod", s.roleWithoutOnePod)
	t.Run("manual label", s.manualLabel)
	t.Run("new LimitRange", s.newLimitRange)
	t.Run("no false refusal", s.noFalseRefusal)
}

func (s *site) pendingRequest(t *testing.T, checks string) {
	s.editTemplate(t, func(template *corev1.PodTemplateSpec) {
		template.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4000")}
	})
	s.requireRefusal(t, checks, "pod vault-0", "requests 4k", "correct the pod template")
}

func (s *site) renamedPort(t *testing.T, checks, service string) {
	s.selectPortByName(t, service)
	s.editTemplate(t, func(template *corev1.PodTemplateSpec) { template.Spec.Containers[0].Ports[0].Name = "api" })
	s.requireRefusal(t, checks, "ACT-03", service, "Set targetPort")
}

// unknownChange adds something that no check can judge.
func (s *site) unknownChange(t *testing.T) {
	s.editTemplate(t, addInitContainer)
	s.requireRefusal(t, "RES-14", "initContainers", "revert the pod template")
}

func addInitContainer(template *corev1.PodTemplateSpec) {
	template.Spec.InitContainers = append(template.Spec.InitContainers, corev1.Container{
		Name: "prepare", Image: template.Spec.Containers[0].Image, Command: []string{"vault", "version"},
	})
}

// deletedClaim deletes the PVC between two trials. The first trial also shows that a harmless change blocks nothing.
func (s *site) deletedClaim(t *testing.T) {
	s.editTemplate(t, func(template *corev1.PodTemplateSpec) {
		template.Annotations = map[string]string{"example.com/team": "platform"}
	})
	pods := s.client.CoreV1().Pods(s.Namespace())
	first, err := pods.Get(t.Context(), "vault-0", metav1.GetOptions{})
	harness.Must(t, err)
	run, artifacts := s.failover(t, "RES-14", "--trials", "2")
	run.Start()
	harness.Must(t, harness.Poll(t.Context(), 200*time.Millisecond, 3*time.Minute, func(ctx context.Context) error {
		pod, err := pods.Get(ctx, "vault-0", metav1.GetOptions{})
		if err == nil && (pod.UID == first.UID || pod.Status.Phase != corev1.PodRunning) {
			return errors.New("the first trial has not replaced the pod")
		}
		return err
	}))
	before, err := s.Restarts(t.Context())
	harness.Must(t, err)
	harness.Must(t, s.client.CoreV1().PersistentVolumeClaims(s.Namespace()).Delete(t.Context(), "data-vault-0", metav1.DeleteOptions{}))

	got := run.Wait().Report(artifacts)
	requireOutput(t, run, "data-vault-0", "Retain")
	if len(got.Faults) != 1 {
		t.Errorf("the run injected %d faults, want only the first", len(got.Faults))
	}
	s.requireNoRestartSince(t, before)
}

// blockAPIServer permits DNS, Vault's ports and the other rules. Vault's open connections keep working.
func (s *site) blockAPIServer(t *testing.T, others ...networkingv1.NetworkPolicyEgressRule) {
	policies := s.client.NetworkingV1().NetworkPolicies(s.Namespace())
	ports := []networkingv1.NetworkPolicyPort{
		{Port: new(intstr.FromInt(53)), Protocol: new(corev1.ProtocolUDP)}, {Port: new(intstr.FromInt(8200))},
		{Port: new(intstr.FromInt(8201))},
	}
	policy := &networkingv1.NetworkPolicy{
		Name: "egress",
		Spec: networkingv1.NetworkPolicySpec{
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
			Egress:      append(others, networkingv1.NetworkPolicyEgressRule{Ports: ports}),
		},
	}
	_, err := policies.Create(t.Context(), policy, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return policies.Delete(ctx, policy.Name, metav1.DeleteOptions{}) })
	s.requireRefusal(t, "REH-01,RES-01", "ISO-06", "API server", "Add a rule")
}

// roleWithoutOnePod lets only two of the pods label themselves. The third still has its labels.
func (s *site) roleWithoutOnePod(t *testing.T) {
	limit := func(ctx context.Context, names string) error {
		patch := []byte(`[{"op": "add", "path": "/rules/0/resourceNames", "value": ` + names + `}]`)
		roles := s.client.RbacV1().Roles(s.Namespace())
		_, err := roles.Patch(ctx, "vault-discovery-role", types.JSONPatchType, patch, metav1.PatchOptions{})
		return err
	}
	harness.Must(t, limit(t.Context(), `["vault-0", "vault-1"]`))
	harness.Cleanup(t, func(ctx context.Context) error { return limit(ctx, "[]") })
	s.requireRefusal(t, "REH-01,RES-01", "ISO-07", "pod vault-2", "Bind a Role")
}

// manualLabel makes the active Service select a label that the template lacks.
func (s *site) manualLabel(t *testing.T) {
	set := func(ctx context.Context, value string) error {
		core, label := s.client.CoreV1(), `{"track": `+value+`}`
		_, err := core.Services(s.Namespace()).Patch(ctx, "vault-active", types.MergePatchType,
			[]byte(`{"spec": {"selector": `+label+`}}`), metav1.PatchOptions{})
		for _, pod := range []string{"vault-0", "vault-1", "vault-2"} {
			_, failed := core.Pods(s.Namespace()).Patch(ctx, pod, types.MergePatchType,
				[]byte(`{"metadata": {"labels": `+label+`}}`), metav1.PatchOptions{})
			err = errors.Join(err, failed)
		}
		return err
	}
	harness.Must(t, set(t.Context(), `"stable"`))
	harness.Cleanup(t, func(ctx context.Context) error { return set(ctx, "null") })
	s.requireRefusal(t, "REH-01,RES-01", "vault-active", "track=stable", "pod template")
}

func (s *site) newLimitRange(t *testing.T) {
	ranges := s.client.CoreV1().LimitRanges(s.Namespace())
	small := corev1.LimitRangeItem{
		Type: corev1.LimitTypeContainer, Default: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("16Mi")},
	}
	_, err := ranges.Create(t.Context(), &corev1.LimitRange{
		Name: "small", Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{small}},
	}, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return ranges.Delete(ctx, "small", metav1.DeleteOptions{}) })
	s.requireRefusal(t, "REH-01,RES-01", "16Mi", "LimitRange")
}

// noFalseRefusal has the change that blocks a single pod. With three pods, the restart of a standby tests it. The kubelet
// ignores a volume that no container mounts.
func (s *site) noFalseRefusal(t *testing.T) {
	s.editTemplate(t, func(template *corev1.PodTemplateSpec) {
		addInitContainer(template)
		missing := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "retired-tls"}}
		template.Spec.Volumes = append(template.Spec.Volumes, corev1.Volume{Name: "old-tls", VolumeSource: missing})
	})
	run, artifacts := s.failover(t, "REH-01,RES-01", "--trials", "1")
	got := run.Run().Report(artifacts)
	harness.Must(t, expect.Verify(got, expect.Passes("REH-01"), expect.Passes("RES-01")))
	if strings.Contains(run.Output(), "without the evidence") {
		t.Error("the documented roles lack a permission that the decision needs")
	}
}
