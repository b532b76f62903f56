package nextstart

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// Pruning Secrets also deletes the one with the unseal keys.
func TestSecretsThatAPodNeeds(t *testing.T) {
	optional := true
	spec := corev1.PodSpec{
		Volumes: []corev1.Volume{
			{Secret: &corev1.SecretVolumeSource{SecretName: "vault-tls"}},
			{Name: "unmounted", Secret: &corev1.SecretVolumeSource{SecretName: "retired"}},
			{Secret: &corev1.SecretVolumeSource{SecretName: "extra", Optional: &optional}},
			{ConfigMap: &corev1.ConfigMapVolumeSource{Name: "vault-config"}},
		},
		Containers: []corev1.Container{
			{Name: "vault", EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: "seal-token"}}}},
			{Name: "bank-vaults", Args: []string{"--mode", "k8s", "--k8s-secret-namespace", "keys", "--k8s-secret-name", "vault-unseal-keys"}},
		},
	}
	spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{MountPath: "/vault"}} // it matches the volumes without a name
	needed := Required(spec, "vault")
	want := []podspec.Object{{Kind: podspec.Secret, Namespace: "vault", Name: "vault-tls"}, {Kind: podspec.ConfigMap, Namespace: "vault", Name: "vault-config"}, {Kind: podspec.Secret, Namespace: "vault", Name: "seal-token"}, {Kind: podspec.Secret, Namespace: "keys", Name: "vault-unseal-keys"}}
	if !slices.Equal(needed, want) {
		t.Fatalf("required objects: %v, want %v", needed, want)
	}
	secrets := schema.GroupResource{Resource: "secrets"}
	unavailable, err := Missing(needed, func(o podspec.Object) error {
		switch o.Name {
		case "vault-unseal-keys":
			return apierrors.NewNotFound(secrets, o.Name)
		case "vault-tls":
			return apierrors.NewForbidden(secrets, o.Name, errors.New("no"))
		}
		return nil
	})
	if !slices.Equal(unavailable, []string{"Secret keys/vault-unseal-keys"}) || !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "Secret vault/vault-tls") {
		t.Errorf("unavailable objects: %v (%v), want one missing and one forbidden Secret", unavailable, err)
	}
	if _, err := Missing(needed, func(podspec.Object) error { return errors.New("timeout") }); err == nil {
		t.Error("an API server timeout returned no error")
	}
}

func TestANameWithAVariableIsNotRequired(t *testing.T) {
	for _, args := range [][]string{{"--k8s-secret-name=$(KEYS)"}, {"--k8s-secret-name=keys", "--k8s-secret-namespace=$(POD_NAMESPACE)"}} {
		if got := Required(corev1.PodSpec{Containers: []corev1.Container{{Args: args}}}, "vault"); len(got) > 0 {
			t.Errorf("%q: got %v, want no object", args, got)
		}
	}
}
