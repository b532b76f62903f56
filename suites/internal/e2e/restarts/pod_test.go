//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"os"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	loadContainer = "load"
	loadProgram   = "/load/load"
	// upload verifies the size, $1, because a broken connection looks like the end of the input.
	upload = `cat >"$0"; [ "$(wc -c <"$0")" -eq "$1" ]; chmod 755 "$0"`
)

// startPod starts a pod with the load's program on a node without Vault, and returns the command that runs it. The pod
// has Vault's image, which has a shell and is available to every node.
func (s *scene) startPod(t *testing.T, hosts []corev1.HostAlias) kube.Command {
	t.Helper()
	vaults, err := s.vault.Pods(s.ctx)
	harness.Must(t, err)
	// On the managed flavor, every node has a taint.
	placement := kube.Placement{Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}
	for _, pod := range vaults {
		placement.ExcludedNodes = append(placement.ExcludedNodes, pod.Spec.NodeName)
		for _, c := range pod.Spec.Containers {
			if c.Name == s.vault.Container {
				placement.Image = c.Image
			}
		}
	}
	placement.NodeSelector, err = placement.ServicesNode(s.ctx, s.client)
	harness.Must(t, err)
	harness.Must(t, kube.EnsureNamespace(s.ctx, s.client, target.SystemNamespace))
	helpers := kube.Helpers{Client: s.client, Namespace: target.SystemNamespace, Purpose: "load", Placement: placement}
	var pod *corev1.Pod
	// A new namespace accepts pods only once Kubernetes has created its default service account.
	err = harness.Poll(s.ctx, pollInterval, stepTimeout, func(ctx context.Context) (err error) {
		pod, err = helpers.CreatePod(ctx, loadPod(placement.Image, hosts))
		return err
	})
	harness.Must(t, err)
	harness.Cleanup(t, helpers.PodCleanup(pod.Name))
	_, err = helpers.WaitPod(s.ctx, pod.Name, stepTimeout, func(pod *corev1.Pod) (bool, error) {
		return kube.HasCondition(pod, corev1.PodReady), nil
	})
	harness.Must(t, err)
	program, err := os.ReadFile(s.program)
	harness.Must(t, err)
	command := kube.Command{Namespace: pod.Namespace, Pod: pod.Name, Container: loadContainer}
	command.Args = []string{"/bin/sh", "-ec", upload, loadProgram, strconv.Itoa(len(program))}
	err = harness.Poll(s.ctx, pollInterval, stepTimeout, func(ctx context.Context) error {
		command.Stdin = bytes.NewReader(program)
		_, err := command.Output(ctx, s.config, s.client)
		return err
	})
	if err != nil {
		t.Fatalf("uploading the load's program: %v", err)
	}
	command.Args, command.Stdin = []string{loadProgram}, nil
	return command
}

// loadPod meets the restricted Pod Security Standard. It has no run label, because the upgrade deletes the pods that
// have one as leftovers. If the test is killed, the pod ends by itself.
func loadPod(image string, hosts []corev1.HostAlias) *corev1.Pod {
	return &corev1.Pod{
		GenerateName: "restarts-load-", Namespace: target.SystemNamespace, Annotations: kube.MustStay(),
		// Vault's NetworkPolicy requires the client label.
		Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, "vaultproof.dev/client": "vault"},
		Spec: corev1.PodSpec{
			RestartPolicy:                 corev1.RestartPolicyNever,
			TerminationGracePeriodSeconds: new(int64(1)),
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			HostAliases:                   hosts,
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(65532)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Volumes: []corev1.Volume{{Name: "load", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			Containers: []corev1.Container{{
				Name: loadContainer, Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
				Command:      []string{"/bin/sh", "-c", "sleep 21600"},
				VolumeMounts: []corev1.VolumeMount{{Name: "load", MountPath: "/load"}},
				// Waiting for CPU would be measured as Vault's latency.
				Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("250m")}},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}
