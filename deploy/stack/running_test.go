package stack

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestARunningVaultKeepsItsVersion(t *testing.T) {
	manifests := rendered(t)
	spec, err := podSpec(manifests.Find("StatefulSet", statefulSetName))
	if err != nil {
		t.Fatal(err)
	}
	defaultImage := imageOf(spec)
	for name, c := range map[string]struct{ image, running, want string }{
		"upgraded":             {"hashicorp/vault:99.0.1", "99.0.1", "hashicorp/vault:99.0.1"},
		"by another name":      {"own/vault:stable", "99.0.1-ent", "own/vault:stable"},
		"older":                {"hashicorp/vault:1.21.1", "1.21.1", "hashicorp/vault:1.21.1"},
		"in another registry":  {"old.example/" + defaultImage, strings.TrimPrefix(defaultImage, "hashicorp/vault:"), defaultImage},
		"another edition":      {"hashicorp/vault-enterprise:2.0.4-ent", "2.0.4-ent", "hashicorp/vault-enterprise:2.0.4-ent"},
		"a version not known":  {"own/vault:stable", "", defaultImage},
		"the manifests' image": {defaultImage, "99.0.1", defaultImage},
	} {
		objects := rendered(t)
		set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: c.image}}
		pod := vaultPod("vault-0", true)
		pod.Labels[labelVersion], pod.Spec = c.running, set.Spec.Template.Spec
		if err := keepRunning(t.Context(), client("", set, pod), objects, Options{Namespace: "vault"}); err != nil {
			t.Fatal(err)
		}
		if spec, err = podSpec(objects.Find("StatefulSet", statefulSetName)); err != nil || imageOf(spec) != c.want {
			t.Errorf("%s: the image is %s (%v), want %s", name, imageOf(spec), err, c.want)
		}
		if drill, err := objects.Find("CronJob", drillName).MarshalJSON(); err != nil || !strings.Contains(string(drill), `"`+c.want+`"`) {
			t.Errorf("%s: snapshots are restored into another version (%v)", name, err)
		}
	}
	const digest = "@sha256:7b0c5ff1d2a3"
	pinned := rendered(t)
	replaceImage(pinned, defaultImage, defaultImage+digest)
	set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:99.0.1"}}
	pod := vaultPod("vault-0", true)
	pod.Labels[labelVersion], pod.Spec = "99.0.1", set.Spec.Template.Spec
	if err := keepRunning(t.Context(), client("", set, pod), pinned, Options{Namespace: "vault"}); err != nil {
		t.Fatal(err)
	}
	if spec, err = podSpec(pinned.Find("StatefulSet", statefulSetName)); err != nil || imageOf(spec) != "hashicorp/vault:99.0.1" {
		t.Errorf("with a pinned image, Vault reverts to %s (%v)", imageOf(spec), err)
	}
	if err := keepRunning(t.Context(), client(""), manifests, Options{Namespace: "vault"}); err != nil {
		t.Errorf("a new stack: %v", err)
	}
}

// After an upgrade, new pods may be unable to start, for example if a replaced node pool cannot pull the image. The
// data still belongs to the newer version.
func TestPodsWithoutAVersionCauseNoDowngrade(t *testing.T) {
	const upgraded = "hashicorp/vault:99.0.1"
	for name, c := range map[string]struct {
		status     appsv1.StatefulSetStatus
		generation int64
		earlier    string // the image of a pod that reports its version
		kept       bool
	}{
		"the rollout completed":          {status: appsv1.StatefulSetStatus{CurrentRevision: "b", UpdateRevision: "b"}, kept: true},
		"the rollout never completed":    {status: appsv1.StatefulSetStatus{CurrentRevision: "a", UpdateRevision: "b"}},
		"the generation is not observed": {status: appsv1.StatefulSetStatus{CurrentRevision: "a", UpdateRevision: "a", ObservedGeneration: 1}, generation: 2},
		"the StatefulSet was recreated":  {status: appsv1.StatefulSetStatus{CurrentRevision: "b", UpdateRevision: "b"}, earlier: "hashicorp/vault:1.20.4"},
	} {
		set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault", Generation: c.generation, Status: c.status}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: upgraded}}
		volume := &corev1.PersistentVolumeClaim{Name: "data-vault-0", Namespace: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy}}
		pod := vaultPod("vault-0", false)
		delete(pod.Labels, labelVersion)
		pod.Spec = set.Spec.Template.Spec
		if c.earlier != "" {
			pod.Labels[labelVersion], pod.Spec.Containers = "1.20.4", []corev1.Container{{Name: "vault", Image: c.earlier}}
		}
		cluster := client("", set, volume, pod)
		objects := rendered(t)
		if err := keepRunning(t.Context(), cluster, objects, Options{Namespace: "vault"}); err != nil {
			t.Fatal(err)
		}
		if spec, err := podSpec(objects.Find("StatefulSet", statefulSetName)); err != nil || (imageOf(spec) == upgraded) != c.kept {
			t.Errorf("%s: the image is %s (%v), want the newer one kept: %t", name, imageOf(spec), err, c.kept)
		}
		if err := NoteImage(t.Context(), cluster, "vault"); err != nil {
			t.Fatal(err)
		}
		noted, err := cluster.CoreV1().PersistentVolumeClaims("vault").Get(t.Context(), volume.Name, metav1.GetOptions{})
		if err != nil || (noted.Annotations[lastImage] == upgraded) != c.kept {
			t.Errorf("%s: a removal records %v (%v), want the newer image: %t", name, noted.Annotations, err, c.kept)
		}
	}
}

func TestExistingDataKeepsItsImage(t *testing.T) {
	for name, c := range map[string]struct {
		image, running string
		kept           bool
	}{
		"upgraded": {"hashicorp/vault:99.0.1", "99.0.1", true},
		"older":    {"hashicorp/vault:1.20.4", "1.20.4", true},
		"unknown":  {"own/vault:stable", "", false},
	} {
		volume := &corev1.PersistentVolumeClaim{Name: "data-vault-0", Namespace: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy}}
		pod := vaultPod("vault-0", true)
		pod.Labels[labelVersion], pod.Spec.Containers = c.running, []corev1.Container{{Name: "vault", Image: c.image}}
		cluster := client("", volume, pod)
		if err := NoteImage(t.Context(), cluster, "vault"); err != nil {
			t.Fatal(err)
		}
		if err := cluster.CoreV1().Pods("vault").Delete(t.Context(), "vault-0", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := NoteImage(t.Context(), cluster, "vault"); err != nil { // a repeated removal
			t.Fatal(err)
		}
		objects := rendered(t)
		spec, err := podSpec(objects.Find("StatefulSet", statefulSetName))
		if err != nil {
			t.Fatal(err)
		}
		want := imageOf(spec)
		if c.kept {
			want = c.image
		}
		if err := keepRunning(t.Context(), cluster, objects, Options{Namespace: "vault"}); err != nil {
			t.Fatal(err)
		}
		if spec, err = podSpec(objects.Find("StatefulSet", statefulSetName)); err != nil || imageOf(spec) != want {
			t.Errorf("%s: the data gets %s (%v), want %s", name, imageOf(spec), err, want)
		}
	}
}

// Only Vault's image is kept: the sidecar of an earlier release is replaced, also next to a newer Vault.
func TestSidecarOfEarlierReleaseIsReplaced(t *testing.T) {
	const earlier = sidecarImage + ":v0.1.0"
	for _, running := range []string{"1.21.1", "99.0.1"} {
		set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:" + running}, {Name: "bootstrap", Image: earlier}}
		pod := vaultPod("vault-0", true)
		pod.Labels[labelVersion], pod.Spec = running, set.Spec.Template.Spec
		objects := rendered(t)
		if err := keepRunning(t.Context(), client("", set, pod), objects, Options{Namespace: "vault"}); err != nil {
			t.Fatal(err)
		}
		for kind, name := range map[string]string{"StatefulSet": statefulSetName, "CronJob": drillName} {
			object, err := objects.Find(kind, name).MarshalJSON()
			if text := string(object); err != nil || strings.Contains(text, earlier) || !strings.Contains(text, sidecarImage+":") {
				t.Errorf("Vault %s: %s %s does not get the current sidecar image (%v)", running, kind, name, err)
			}
		}
	}
}

func podSpec(object *unstructured.Unstructured) (corev1.PodSpec, error) {
	set, err := statefulSetOf(kube.Objects{object})
	if err != nil {
		return corev1.PodSpec{}, err
	}
	return set.Spec.Template.Spec, nil
}
