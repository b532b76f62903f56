package ops

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// A prune deleted the Secret with the keys, which went unnoticed until a pod had to be unsealed.
func TestAnUnsealerThatLostItsKeys(t *testing.T) {
	vault := labels.SelectorFromSet(labels.Set{"component": "server"})
	with := func(name, secret string, marks map[string]string, phase corev1.PodPhase) corev1.Pod {
		p := corev1.Pod{Name: name, Namespace: "vault", Labels: marks, Status: corev1.PodStatus{Phase: phase}}
		p.Spec.Containers = []corev1.Container{{Name: "main", Image: "hashicorp/vault", Command: []string{"/bin/sh", "-c", "while sleep 5; do vault status; done"}}}
		p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "keys", MountPath: "/keys"}}
		p.Spec.Volumes = []corev1.Volume{{Name: "keys", Secret: &corev1.SecretVolumeSource{SecretName: secret}}}
		return p
	}
	there := []string{"web", "unseal-keys"}
	lookup := func(o podspec.Object) error {
		if slices.Contains(there, o.Name) {
			return nil
		}
		return apierrors.NewNotFound(schema.GroupResource{Resource: "secrets"}, o.Name)
	}
	for name, c := range map[string]struct {
		pod  corev1.Pod
		lost []string
	}{
		"by its Secret":                {with("keeper", "vault-unseal-keys", nil, corev1.PodRunning), []string{"Secret vault/vault-unseal-keys"}},
		"by its name, and not started": {with("unsealer-x", "keys", nil, corev1.PodPending), []string{"Secret vault/keys"}},
		"all is there":                 {with("unsealer-x", "unseal-keys", nil, corev1.PodRunning), nil},
		"another program":              {with("exporter", "gone", nil, corev1.PodRunning), nil},
		"a completed job":              {with("unseal-1", "gone", nil, corev1.PodSucceeded), nil},
		"a Vault pod":                  {with("vault-0", "unseal", map[string]string{"component": "server"}, corev1.PodRunning), nil},
	} {
		pod, lost, err := unsealerLacks([]corev1.Pod{with("web", "web", nil, corev1.PodRunning), c.pod}, vault, lookup)
		if err != nil || !slices.Equal(lost, c.lost) || (pod == c.pod.Name) != (c.lost != nil) {
			t.Errorf("%s: %s lacks %v (%v), want %v", name, pod, lost, err, c.lost)
		}
	}
}
