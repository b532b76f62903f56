package ops

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestLoadedAtUnseal(t *testing.T) {
	sized := func(mounts, entities int64) report.Size {
		return report.Size{Mounts: map[string]int64{"kv": mounts}, Counts: map[report.Quantity]int64{report.Entities: entities}}
	}
	assesstest.Want(t, loadedAtUnseal(sized(10, 10)), "", "")
	assesstest.Want(t, loadedAtUnseal(sized(857, 0)), "", "857 secrets engines")
	assesstest.Want(t, loadedAtUnseal(sized(10, manyEntities)), "", "10000 identity entities")
}

func TestRecursiveChown(t *testing.T) {
	spec := corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{FSGroup: new(int64(1000))}, Volumes: []corev1.Volume{{Name: "tmp"}},
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "tmp", MountPath: "/tmp"}, {Name: "data", MountPath: "/data"}}}},
	}
	if why, directories := recursiveChown(spec, "vault"); why == "" || !slices.Equal(directories, []string{"/data"}) {
		t.Errorf("with fsGroup: got %q for %v", why, directories)
	}
	spec.SecurityContext.FSGroupChangePolicy = new(corev1.FSGroupChangeOnRootMismatch)
	if why, _ := recursiveChown(spec, "vault"); why != "" {
		t.Errorf("with OnRootMismatch: got %q", why)
	}
	spec.InitContainers = []corev1.Container{{Name: "own", Command: []string{"chown", "-R", "100", "/data"}}}
	if why, _ := recursiveChown(spec, "vault"); why == "" {
		t.Error("chown -R is not found")
	}
}
