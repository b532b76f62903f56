//go:build e2e

package e2e

import (
	"context"
	_ "embed"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

//go:embed testdata/unsealer.sh
var unsealerScript string

// fastRaft shortens elections, and the time until new pods are voters.
const fastRaft = `
  performance_multiplier       = 1
  autopilot_reconcile_interval = "3s"`

// deployedMutant is the Vault of a mutant.
type deployedMutant struct {
	*mutationTest
	vault *shape.Vault
	// leader is the pod that was active at rest.
	leader corev1.Pod
}

// deploy starts the Vault of a mutant for the duration of the test, and waits until it is healthy.
func (s *mutationTest) deploy(t *testing.T, m mutant) *deployedMutant {
	spec := shape.Shape{
		Name: m.name, Image: s.image, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar,
		ReadyOnly: true, ManualJoin: true,
	}
	if m.onePod {
		spec.Replicas, spec.Storage = 1, shape.File
	}
	vault, err := shape.New(s.config, spec)
	harness.Must(t, err)
	if !m.onePod {
		const stanza = `storage "raft" {`
		harness.Must(t, vault.EditConfig(stanza, stanza+fastRaft))
	}
	harness.Must(t, vault.EditPod(m.editPod))
	t.Cleanup(func() { s.removals.Go(func() error { return vault.Remove(context.Background()) }) })
	harness.Must(t, vault.Deploy(t.Context()))

	found, err := target.Find(t.Context(), s.config, target.Options{Namespace: vault.Namespace()})
	harness.Must(t, err)
	states, err := found.WaitHealthy(t.Context())
	harness.Must(t, err)
	active, err := target.OnlyActive(states)
	harness.Must(t, err)
	return &deployedMutant{mutationTest: s, vault: vault, leader: active.Pod}
}

// editPod adds the mutant's scripts, and makes the pod stop and become ready sooner than the chart's.
func (m mutant) editPod(pod *corev1.PodSpec) {
	vault, sidecar := &pod.Containers[0], &pod.Containers[1]
	vault.Args[0] = m.beforeStart + "\n" + vault.Args[0]
	if m.memory != "" {
		vault.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(m.memory)}
	}
	vault.Lifecycle.PreStop.Exec.Command = []string{"/bin/sh", "-c", "kill $(pidof vault)"}
	health := &corev1.HTTPGetAction{Path: "/v1/sys/health?standbyok=true", Port: intstr.FromInt32(8200)}
	vault.ReadinessProbe = &corev1.Probe{HTTPGet: health, PeriodSeconds: 1, TimeoutSeconds: 3}

	data := corev1.VolumeMount{Name: "data", MountPath: "/vault/data"}
	sidecar.Command = []string{"/bin/sh", "-c", unsealerScript + m.sidecar + "\nmain"}
	sidecar.VolumeMounts = append(sidecar.VolumeMounts, data)
	if m.onNewPod != "" {
		pod.InitContainers = []corev1.Container{{
			Name: "restore", Image: vault.Image, Command: []string{"/bin/sh", "-ec", unsealerScript + m.onNewPod},
			WorkingDir: data.MountPath, VolumeMounts: []corev1.VolumeMount{data},
		}}
	}
}

// stackImage returns the image of the stack's Vault, which the nodes already have.
func (s *scene) stackImage(t *testing.T) string {
	set, err := s.client.AppsV1().StatefulSets(s.vault.Namespace).Get(t.Context(), s.vault.StatefulSet, metav1.GetOptions{})
	harness.Must(t, err)
	for _, c := range set.Spec.Template.Spec.Containers {
		if c.Name == s.vault.Container {
			return c.Image
		}
	}
	t.Fatalf("StatefulSet %s has no container %s", set.Name, s.vault.Container)
	return ""
}
