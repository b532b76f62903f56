package target

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// dataSpec returns a pod whose vault container mounts volumes at the given paths, and which has a second container.
func dataSpec(env []corev1.EnvVar, mounts ...string) corev1.PodSpec {
	c := corev1.Container{Name: "vault", Env: env}
	spec := corev1.PodSpec{}
	for _, m := range mounts {
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "at" + m, MountPath: m})
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "at" + m})
	}
	spec.Containers = []corev1.Container{{Name: "other", VolumeMounts: []corev1.VolumeMount{{Name: "other", MountPath: "/vault/data"}}}, c}
	return spec
}

// storagePath returns the data directory of the container vault with these configuration files.
func storagePath(files map[string]string, spec corev1.PodSpec) string {
	storage, _ := vaulthcl.Load(files).Storage.Last()
	return new(podspec.Pod).StoragePath(kube.Container(spec, "vault"), storage)
}

func TestDataPath(t *testing.T) {
	moved := []corev1.EnvVar{{Name: "VAULT_RAFT_PATH", Value: "/moved"}}
	for name, c := range map[string]struct {
		file, text string
		env        []corev1.EnvVar
		want       string
	}{
		"raft":                       {"vault.hcl", `storage "raft" { path = "/vault/data" }`, nil, "/vault/data"},
		"raft, by a variable":        {"vault.hcl", `storage "raft" { path = "/vault/data" }`, moved, "/moved"},
		"raft, only by a variable":   {"README", "", moved, "/moved"},
		"file":                       {"vault.hcl", `storage "file" { path = "/vault/file" }`, nil, "/vault/file"},
		"file, with raft's variable": {"vault.hcl", `storage "file" { path = "/vault/file" }`, moved, "/vault/file"},
		"a variable of bank-vaults":  {"vault.json", `{"storage": {"file": {"path": "${ .Env.VAULT_STORAGE_FILE }"}}}`, []corev1.EnvVar{{Name: "VAULT_STORAGE_FILE", Value: "/vault/file"}}, "/vault/file"},
		"an unknown variable":        {"vault.json", `{"storage": {"file": {"path": "${ .Env.VAULT_STORAGE_FILE }"}}}`, nil, ""},
		"JSON":                       {"vault.json", `{"storage": {"file": {"path": "/vault/file"}}}`, nil, "/vault/file"},
		"a duplicate setting":        {"vault.hcl", "ui = true\nui = true\n" + `storage "raft" { path = "/vault/data" }`, nil, "/vault/data"},
		"external storage":           {"vault.hcl", `storage "consul" { path = "vault/" }`, nil, ""},
		"a file that cannot be read": {"vault.hcl", `storage "raft" { path = "/vault/data"`, nil, ""},
	} {
		if got := storagePath(map[string]string{"vault-config/" + c.file: c.text}, dataSpec(c.env)); got != c.want {
			t.Errorf("%s: the data is at %q, want %q", name, got, c.want)
		}
	}
}

func TestRelativeDataPath(t *testing.T) {
	for want, c := range map[string]corev1.Container{
		"/vault/data":      {WorkingDir: "/vault"},
		"/data":            {Image: "mirror.example.com/hashicorp/vault:1.21.4"},
		"./data":           {Image: "example.com/custom:1", Args: []string{"cd $HOME && vault server"}},
		"/srv/vault/data":  {WorkingDir: "/vault", Args: []string{"cd /srv; cd vault && vault server"}},
		"/vault/raft/data": {WorkingDir: "/vault", Args: []string{"cd raft\nvault server"}},
	} {
		c.Name = "vault"
		files := map[string]string{"vault-config/vault.hcl": `storage "raft" { path = "./data" }`}
		if got := storagePath(files, corev1.PodSpec{Containers: []corev1.Container{c}}); got != want {
			t.Errorf("the data is at %q, want %q", got, want)
		}
	}
}

func TestVolumeAt(t *testing.T) {
	spec := dataSpec(nil, "/vault", "/vault/data/", "/vault/database")
	for path, want := range map[string]string{"/vault/data": "at/vault/data/", "/vault/data/raft": "at/vault/data/", "/vault/audit": "at/vault", "/tmp": "", "": ""} {
		got := VolumeAt(spec, "vault", path)
		if (got == nil) != (want == "") || got != nil && got.Name != want {
			t.Errorf("%s is in volume %+v, want %q", path, got, want)
		}
	}
}

func TestDataOnEphemeralStorage(t *testing.T) {
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
	for name, c := range map[string]struct {
		storage, path string
		source        corev1.VolumeSource
		want          string
	}{
		"a claim":     {"raft", "/vault/data", claim, ""},
		"a hostPath":  {"raft", "/vault/data", corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{}}, ""},
		"an emptyDir": {"raft", "/vault/data", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, "in /vault/data, an emptyDir"},
		"ephemeral":   {"raft", "/vault/data", corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}, "an ephemeral volume"},
		"no volume":   {"file", "/vault/file", claim, "in /vault/file of its container"},
		"memory":      {"inmem", "", claim, "in memory"},
	} {
		spec := dataSpec(nil, "/vault/data")
		spec.Volumes[0].VolumeSource = c.source
		config := map[string]string{"vault.hcl": `storage "` + c.storage + `" { path = "` + c.path + `" }`}
		got, err := dataLoss(t, c.storage, spec, config)
		if err != nil || (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q (%v), want %q", name, got, err, c.want)
		}
	}
	if _, err := dataLoss(t, "raft", dataSpec(nil, "/vault/data"), nil); !errors.Is(err, ErrDataUnseen) {
		t.Errorf("without a configuration: %v, want ErrDataUnseen", err)
	}
}

func TestConfigurationInTheTemplateOfAnInitContainer(t *testing.T) {
	for path, want := range map[string]string{"/vault/data": "", "/vault/elsewhere": "of its container"} {
		spec := dataSpec(nil, "/vault/data")
		spec.Volumes[0].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{}
		spec.InitContainers = []corev1.Container{{Name: "write", VolumeMounts: []corev1.VolumeMount{{Name: "template"}}}}
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "template",
			ConfigMap: &corev1.ConfigMapVolumeSource{Name: "template"}})
		vault := &Target{Namespace: "ns", StatefulSet: "vault", Container: "vault", Client: fake.NewClientset(
			&appsv1.StatefulSet{
				Namespace: "ns", Name: "vault",
				Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}},
			},
			&corev1.ConfigMap{Namespace: "ns", Name: "template", Data: map[string]string{
				"vault.tpl": `storage "raft" { path = "` + path + `" }`, "write.sh": "#!/bin/sh\nsed s/a/b/ vault.tpl >vault.hcl",
			}},
		)}
		if n, how, err := vault.settingsOf(t.Context(), spec).multiplier(); n != DefaultMultiplier || !strings.Contains(how, "template/vault.tpl sets no") {
			t.Errorf("performance_multiplier is %d (%s, %v), want the default from the template", n, how, err)
		}
		traits, pods := Traits{Storage: "raft"}, []corev1.Pod{{Spec: spec}}
		if _, err := vault.DataLossReason(t.Context(), traits, pods); !errors.Is(err, ErrDataUnseen) {
			t.Errorf("%s, before TrustTemplates: %v, want ErrDataUnseen", path, err)
		}
		vault.TrustTemplates()
		if got, err := vault.DataLossReason(t.Context(), traits, pods); err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q (%v), want %q", path, got, err, want)
		}
	}
}

func TestHasStorageLock(t *testing.T) {
	for name, c := range map[string]struct {
		traits Traits
		want   bool
	}{
		"Raft":                {Traits{Storage: "raft"}, true},
		"external with HA":    {Traits{Storage: "postgresql"}, true},
		"external without HA": {Traits{Storage: "postgresql", Standalone: true}, false},
		"file":                {Traits{Storage: "file", Standalone: true}, false},
		"HA is unknown":       {Traits{Storage: "s3", Unknown: map[string]string{TraitHA: "no pod is unsealed"}}, false},
		"nothing is known":    {Traits{}, false},
	} {
		if got := c.traits.HasStorageLock(); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// dataLoss returns the result of DataLossReason for a pod of dataSpec with these files in /vault/config.
func dataLoss(t *testing.T, storage string, spec corev1.PodSpec, files map[string]string) (string, error) {
	spec.Containers[1].VolumeMounts = append(spec.Containers[1].VolumeMounts, corev1.VolumeMount{Name: "config", MountPath: "/vault/config"})
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "config",
		ConfigMap: &corev1.ConfigMapVolumeSource{Name: "config"}})
	vault := &Target{Namespace: "ns", StatefulSet: "vault", Container: "vault", Client: fake.NewClientset(
		vaultSet("ns", "vault", nil, spec), &corev1.ConfigMap{Namespace: "ns", Name: "config", Data: files},
	)}
	return vault.DataLossReason(t.Context(), Traits{Storage: storage}, []corev1.Pod{{Spec: spec}})
}

func TestOnlyLoadedFilesDecideWhetherDataIsLost(t *testing.T) {
	const onPVC, inPod = `storage "raft" { path = "/vault/data" }`, `storage "raft" { path = "/tmp/data" }`
	const a, b = " -config=/vault/config/a.hcl", " -config=/vault/config/b.hcl"
	const copies = "if [ -f /x ]; then cp /vault/config/a.hcl /tmp/c; else cp /vault/config/b.hcl /tmp/c; fi; "
	for name, c := range map[string]struct {
		script, a, b  string
		lost, refused bool
	}{
		"an unused file with a PVC":    {script: "vault server" + a, a: inPod, b: onPVC, lost: true},
		"an unused file without a PVC": {script: "vault server" + a, a: onPVC, b: inPod},
		"the last flag":                {script: "vault server" + b + a, a: inPod, b: onPVC, lost: true},
		"a comment":                    {script: "vault server" + a + " #" + b, a: inPod, b: onPVC, lost: true},
		"another command":              {script: "vault operator diagnose" + b + "; vault server" + a, a: onPVC, b: inPod},
		"a known variable":             {script: "vault server -config=/vault/config/$FILE", a: inPod, b: onPVC, lost: true},
		"a copy":                       {script: "cp /vault/config/a.hcl /tmp/c; vault server -config=/tmp/c", a: onPVC, b: inPod},
		"candidates that agree":        {script: "vault server -config=$UNKNOWN", a: onPVC, b: onPVC},
		"an unknown variable":          {script: "vault server -config=$UNKNOWN", a: inPod, b: onPVC, refused: true},
		"an unknown file":              {script: "vault server -config=/vault/config/$POD.hcl", a: onPVC, b: onPVC},
		"a script in the image":        {script: "/start", a: inPod, b: onPVC, refused: true},
		"a directory":                  {script: "vault server -config=/vault/config", a: inPod, b: onPVC, refused: true},
		"two starts":                   {script: "if [ -f /x ]; then vault server" + a + "; else vault server" + b + "; fi", a: inPod, b: onPVC, refused: true},
		"two copies":                   {script: copies + "vault server -config=/tmp/c", a: inPod, b: onPVC, refused: true},
		"a written file":               {script: "[ -f /c ] || cat >/c <<END\n" + inPod + "\nEND\nvault server -config=/c", b: onPVC, refused: true},
	} {
		spec := dataSpec([]corev1.EnvVar{{Name: "FILE", Value: "a.hcl"}}, "/vault/data")
		spec.Containers[1].Command = []string{"sh", "-c", c.script}
		why, err := dataLoss(t, "raft", spec, map[string]string{"a.hcl": c.a, "b.hcl": c.b})
		if errors.Is(err, ErrDataUnseen) != c.refused {
			t.Errorf("%s: got the error %v, want a refusal: %t", name, err, c.refused)
		}
		if (why != "") != c.lost {
			t.Errorf("%s: got %q, want data loss: %t", name, why, c.lost)
		}
	}
}
