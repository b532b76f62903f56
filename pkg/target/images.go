package target

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Versions holds the versions of the target, for the report.
type Versions struct {
	Kubernetes string
	Vault      string
	// Images maps "image:tag" to the digest that the kubelet runs. If pods run different digests because the tag was
	// pushed again, the additional keys are "image:tag (pod)".
	Images map[string]string
}

// Versions collects the versions of the target. The Vault version is empty if no pod responds.
func (t *Target) Versions(ctx context.Context) (Versions, error) {
	v := Versions{Kubernetes: t.Kubernetes.GitVersion, Images: map[string]string{}}
	states, err := t.State(ctx)
	if err != nil {
		return v, err
	}
	for _, s := range states {
		v.Vault = cmp.Or(v.Vault, s.Version)
		addImages(v.Images, &s.Pod)
	}
	return v, nil
}

func addImages(images map[string]string, pod *corev1.Pod) {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		name := c.Image
		if known := images[name]; known != "" && digest(known) != digest(c.ImageID) {
			name += " (" + pod.Name + ")"
		}
		if c.ImageID != "" {
			images[name] = c.ImageID
		}
	}
}

// NewImages returns the images that Vault's pods run and whose digests are not in before. It ignores containers that
// are not in the pod template, because a service mesh injects its latest proxy into each restarted pod.
func (t *Target) NewImages(ctx context.Context, before map[string]string) ([]string, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	injected := func(s corev1.ContainerStatus) bool {
		return !slices.ContainsFunc(containersOf(template.Spec), func(c corev1.Container) bool { return c.Name == s.Name })
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	now := map[string]string{}
	for i := range pods {
		status := &pods[i].Status
		status.InitContainerStatuses = slices.DeleteFunc(status.InitContainerStatuses, injected)
		status.ContainerStatuses = slices.DeleteFunc(status.ContainerStatuses, injected)
		addImages(now, &pods[i])
	}
	known := map[string]bool{}
	for _, id := range before {
		known[digest(id)] = true
	}
	var added []string
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if !known[digest(now[name])] {
			added = append(added, name+" with "+digest(now[name]))
		}
	}
	return added, nil
}

// digest extracts the digest from a kubelet image ID, which is docker.io/hashicorp/vault@sha256:… or only the digest.
func digest(imageID string) string { return imageID[strings.LastIndexAny(imageID, "@/")+1:] }

// Unpullable returns an error, with the registry's message and the fix, if a container of a vaultproof pod cannot
// start because its node cannot pull the image. A pull that has failed only once is not reported, because it may
// still succeed.
func Unpullable(pod *corev1.Pod) error {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if kube.PullFailed(c) {
			return fmt.Errorf("node %s cannot pull image %s (%s): push it to a registry that the nodes can reach, "+
				"and pass its name with --prober-image", pod.Spec.NodeName, c.Image, c.State.Waiting.Message)
		}
	}
	return nil
}

// needIPCLock maps each release whose images need the capability IPC_LOCK to the release of
// the same line that no longer does. In these images the file /bin/vault has that capability,
// and the kernel refuses to execute it ("operation not permitted") in a container without it.
// "restricted" allows no container to add it.
//
// Vault's documentation lists them under "Important changes": "Docker image requires IPC_LOCK capability" and
// "IPC_LOCK requirement removed". The releases before 2.0 are Vault Enterprise only. 2.0.0 is not listed, because only
// its entrypoint fails, which our pods do not run.
var needIPCLock = map[string]string{
	"1.19.17": "1.19.18",
	"1.20.11": "1.20.12",
	"1.21.6":  "1.21.7",
	"2.0.1":   "2.0.2",
}

// Startable returns an error, with the release to use instead, if image is an official Vault image that cannot start
// in a restricted pod. It returns nil for other images, and for tags that are not a version.
func Startable(image string) error {
	name, version := imageVersion(image)
	if name != "vault" && name != "vault-enterprise" {
		return nil
	}
	instead, needs := needIPCLock[version]
	if !needs {
		return nil
	}
	return fmt.Errorf("image %s cannot start in a restricted pod, because Vault %s needs the capability IPC_LOCK: use Vault %s or newer",
		image, version, instead)
}

// imageVersion splits REGISTRY:PORT/FOLDER/NAME:VERSION-EDITION@DIGEST into name and version.
func imageVersion(image string) (name, version string) {
	name, tag := kube.SplitTag(image)
	name = name[strings.LastIndexByte(name, '/')+1:]
	version, _, _ = strings.Cut(strings.TrimPrefix(tag, "v"), "-")
	return name, version
}
