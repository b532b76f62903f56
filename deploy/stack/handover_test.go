package stack

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// hookOf returns a container and its preStop command. The container must mount the hooks' shared directory writable.
func hookOf(t *testing.T, pod corev1.PodSpec, container string) (corev1.Container, []string) {
	t.Helper()
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == container })
	if i < 0 {
		t.Fatalf("there is no container %s", container)
	}
	c := pod.Containers[i]
	if c.Lifecycle == nil || c.Lifecycle.PreStop == nil || c.Lifecycle.PreStop.Exec == nil {
		t.Fatalf("container %s has no preStop command", container)
	}
	mounted := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == "control" && m.MountPath == supervisortest.ControlPath && !m.ReadOnly
	})
	if !mounted {
		t.Errorf("container %s does not mount volume control at %s for writing: %+v", container, supervisortest.ControlPath, c.VolumeMounts)
	}
	return c, c.Lifecycle.PreStop.Exec.Command
}

func TestLeadershipIsHandedOverBeforeTheStop(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	sidecar, command := hookOf(t, pod, "bootstrap")
	if !slices.Equal(command, []string{"/usr/local/bin/bootstrap", "handover"}) {
		t.Errorf("the sidecar's hook is %q", command)
	}
	_, command = hookOf(t, pod, "vault")
	if !slices.Equal(command, []string{podspec.Supervisor, "stop"}) {
		t.Errorf("Vault's hook is %q", command)
	}
	// A hook does not see the arguments of its container.
	for _, name := range []string{"VAULT_ADDR", "VAULT_CA", "POD_NAME", "CUSTODY_ENDPOINT", "CUSTODY_PROJECT", "CUSTODY_AUDIENCE",
		"CUSTODY_PREFIX", "CUSTODY_REGION", "CUSTODY_CA", "CUSTODY_TOKEN_FILE"} {
		if !slices.ContainsFunc(sidecar.Env, func(e corev1.EnvVar) bool { return e.Name == name }) {
			t.Errorf("the sidecar's hook does not know %s", name)
		}
		flag := "-" + strings.ToLower(strings.ReplaceAll(name, "_", "-")) + "="
		if slices.ContainsFunc(sidecar.Args, func(a string) bool { return strings.HasPrefix(a, flag) }) {
			t.Errorf("%s is an argument of the sidecar, which its hook does not see", flag)
		}
	}
	if g := pod.TerminationGracePeriodSeconds; g == nil || *g < 120 {
		t.Errorf("the grace period is %v, want at least 120 s: 100 for the hooks, 20 for storing unsaved keys", g)
	}
	i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "control" })
	if i < 0 || pod.Volumes[i].EmptyDir == nil || pod.Volumes[i].EmptyDir.Medium != corev1.StorageMediumMemory || pod.Volumes[i].EmptyDir.SizeLimit == nil {
		t.Error("volume control is not a small emptyDir in memory")
	}
}
