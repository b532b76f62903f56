package target

import (
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
)

// podWith returns a pod with one container that has the given image and image ID.
func podWith(name, image, id string) *corev1.Pod {
	return &corev1.Pod{
		Name: name, Namespace: "vault",
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", Image: image, ImageID: id}}},
	}
}

func TestImages(t *testing.T) {
	const tag = "hashicorp/vault:1.21"
	got := map[string]string{}
	for _, pod := range []*corev1.Pod{
		podWith("vault-0", tag, "docker.io/hashicorp/vault@sha256:aa"), podWith("vault-1", tag, "mirror.test/vault@sha256:aa"),
		podWith("vault-2", tag, "docker.io/hashicorp/vault@sha256:bb"), podWith("vault-3", tag, ""), podWith("vault-4", "other", "sha256:cc"),
	} {
		addImages(got, pod)
	}
	want := map[string]string{tag: "mirror.test/vault@sha256:aa", tag + " (vault-2)": "docker.io/hashicorp/vault@sha256:bb", "other": "sha256:cc"}
	if !maps.Equal(got, want) {
		t.Errorf("the images are %v, want %v", got, want)
	}
}

func TestNewImages(t *testing.T) {
	set := &appsv1.StatefulSet{Name: "vault", Namespace: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault"}}
	meshed := podWith("vault-0", "vault:2", "docker.io/vault@sha256:bb")
	proxy := corev1.ContainerStatus{Name: "istio-proxy", Image: "istio/proxyv2:1.29", ImageID: "docker.io/istio/proxyv2@sha256:dd"}
	meshed.Status.ContainerStatuses, meshed.Status.InitContainerStatuses = append(meshed.Status.ContainerStatuses, proxy), []corev1.ContainerStatus{proxy}
	before := map[string]string{"vault:1": "docker.io/vault@sha256:aa", "vault:2": "docker.io/vault@sha256:bb"}
	for name, c := range map[string]struct {
		pods []*corev1.Pod
		want []string
	}{
		"unchanged":                {[]*corev1.Pod{podWith("vault-0", "vault:1", "docker.io/vault@sha256:aa"), podWith("vault-1", "vault:2", "docker.io/vault@sha256:bb")}, nil},
		"the upgrade continued":    {[]*corev1.Pod{podWith("vault-0", "vault:2", "docker.io/vault@sha256:bb"), podWith("vault-1", "vault:2", "sha256:bb")}, nil},
		"one is starting":          {[]*corev1.Pod{podWith("vault-0", "vault:3", ""), podWith("vault-1", "vault:2", "docker.io/vault@sha256:bb")}, nil},
		"another image":            {[]*corev1.Pod{podWith("vault-0", "vault:3", "docker.io/vault@sha256:cc")}, []string{"vault:3 with sha256:cc"}},
		"the tag was pushed again": {[]*corev1.Pod{podWith("vault-0", "vault:1", "docker.io/vault@sha256:aa"), podWith("vault-1", "vault:1", "docker.io/vault@sha256:cc")}, []string{"vault:1 (vault-1) with sha256:cc"}},
		"no pods":                  {nil, nil},
		"a mesh's newest proxy":    {[]*corev1.Pod{meshed}, nil},
	} {
		client := fake.NewClientset(set)
		for _, pod := range c.pods {
			if err := client.Tracker().Add(pod); err != nil {
				t.Fatal(err)
			}
		}
		vault := &Target{Client: client, Namespace: "vault", StatefulSet: "vault", Selector: labels.Everything()}
		if got, err := vault.NewImages(t.Context(), before); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: the new images are %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestUnpullable(t *testing.T) {
	waiting := func(reason string) *corev1.Pod {
		return &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}, Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Image: "vaultproof/prober:v1", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: "dial tcp: i/o timeout"}}},
		}}}
	}
	err := Unpullable(waiting("ImagePullBackOff"))
	for _, want := range []string{"node n1 cannot pull image vaultproof/prober:v1", "i/o timeout", "-prober-image"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want it to contain %q", err, want)
		}
	}
	for _, reason := range []string{"ErrImagePull", "ContainerCreating"} { // the first failure may be temporary
		if err := Unpullable(waiting(reason)); err != nil {
			t.Errorf("%s: %v", reason, err)
		}
	}
	if err := Unpullable(&corev1.Pod{}); err != nil {
		t.Error(err)
	}
}
