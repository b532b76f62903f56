package ops

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestCheckPersistence(t *testing.T) {
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
	const raft = `storage "raft" { path = "/vault/data" }`
	for name, c := range map[string]struct {
		source corev1.VolumeSource
		config string
		want   string
	}{
		"a claim":                {claim, raft, ""},
		"an emptyDir":            {corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, raft, "pod vault-0 keeps Vault's data in /vault/data, an emptyDir"},
		"none":                   {claim, `storage "raft" { path = "/vault/file" }`, "of its container"},
		"standalone, by default": {claim, `storage "file" { path = "/vault/data" }`, ""},
		"standalone, emptyDir":   {corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, `storage "file" { path = "/vault/data" }`, "an emptyDir"},
		"unknown backend":        {corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, `storage "pebbledb" { path = "/vault/data" }`, "an emptyDir"},
		"unknown path":           {claim, "", "cannot determine where Vault stores its data"},
	} {
		spec := corev1.PodSpec{
			Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/vault/data"}, {Name: "config", MountPath: "/vault/config"}}}},
			Volumes: []corev1.Volume{{Name: "data", VolumeSource: c.source}, {Name: "config",
				ConfigMap: &corev1.ConfigMapVolumeSource{Name: "vault-config"}}},
		}
		client := fake.NewClientset(
			&appsv1.StatefulSet{Name: "vault", Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}}},
			&corev1.ConfigMap{Name: "vault-config", Data: map[string]string{"vault.hcl": c.config}},
			&corev1.Pod{Name: "vault-0", Spec: spec},
		)
		err := onPersistentVolume(t.Context(), &conformance.Case{Target: &target.Target{Client: client, StatefulSet: "vault", Container: "vault", Selector: labels.Everything()}})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
		if conformance.IsFailure(err) != (c.want != "" && c.config != "") {
			t.Errorf("%s: %v counts as a failure: %t", name, err, conformance.IsFailure(err))
		}
	}
}

// PostgreSQL and Consul keep the data elsewhere.
func TestPersistenceCheckAppliesByStorage(t *testing.T) {
	for storage, requested := range map[string]bool{"raft": true, "file": true, "pebbledb": true, "inmem": true, "": true, "postgresql": false, "consul": false} {
		if why := ops21.Lacks(target.Traits{Storage: storage}); (why == "") != requested {
			t.Errorf("storage %q: OPS-21 is not applicable because of %q, want applicable: %t", storage, why, requested)
		}
	}
}
