// Package podspec determines what the containers of a pod get and run: their files, variables and commands, the
// configuration that Vault loads, and whether a container unseals Vault.
// Not intended for use outside vaultproof.
package podspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Pod is a pod's spec with the objects that it refers to. It holds the data of Secrets, so it must not be logged or
// stored.
type Pod struct {
	Namespace string
	// Container is the name of Vault's container in Spec, if it has one.
	Container string
	Spec      corev1.PodSpec
	// Contents has the objects that were read.
	Contents map[Object]Content
}

// Content is the result of reading an object.
type Content struct {
	// Data has the values by key. For a Secret that only sidecars use, it has no values, and no keys unless the
	// template names some.
	Data map[string][]byte
	// Err is the error of the API server.
	Err error
	// Keys are all keys that a controller may give an object that does not exist yet; nil if they are unknown.
	Keys []string

	Changed time.Time // zero if unknown
}

// MayHave reports whether an object that could not be read may have a key.
func (c Content) MayHave(key string) bool {
	return c.Err != nil && (c.Keys == nil || slices.Contains(c.Keys, key))
}

// Missing reports whether the object does not exist.
func (c Content) Missing() bool { return apierrors.IsNotFound(c.Err) }

// errUnreadable marks an object that exists, or may exist, but could not be read.
var errUnreadable = errors.New("cannot read")

// ErrNotInManifests is the [Content.Err] of an object that the manifests do not contain.
var ErrNotInManifests = errors.New("it is not in the manifests")

// RequestError marks a failed request, as opposed to a limit of what objects can show.
type RequestError struct {
	Text  string
	Cause error
}

func (e RequestError) Error() string { return e.Text }

func (e RequestError) Unwrap() error { return e.Cause }

// Unreadable explains the error of an object that could not be read.
func Unreadable(o Object, err error) error {
	switch {
	case errors.Is(err, ErrNotInManifests):
	case apierrors.IsForbidden(err):
		err = RequestError{"the kubeconfig user lacks permission to get it", err}
	default:
		err = RequestError{"the request failed: " + bounded.Sentence(err), err}
	}
	return fmt.Errorf("%w %s: %w", errUnreadable, o, err)
}

// UsedBy returns the references through which containers get files or variables.
func (p *Pod) UsedBy(containers ...corev1.Container) (all []Reference) {
	for _, c := range containers {
		all = append(all, VariableReferences(c, p.Namespace)...)
		for _, m := range c.VolumeMounts {
			all = append(all, VolumeReferences(VolumeNamed(p.Spec, m.Name), p.Namespace)...)
		}
	}
	return all
}

// UsedByVault returns the objects that Vault's container or an init container gets files or variables from.
func (p *Pod) UsedByVault() map[Object]bool {
	used := map[Object]bool{}
	for _, r := range p.UsedBy(p.StartContainers()...) {
		used[r.Object] = true
	}
	return used
}

// Read adds the referenced objects of one kind to Contents. It returns an error if an object may exist and could not
// be read, and prefers a failed request to a missing permission.
func (p *Pod) Read(ctx context.Context, client kubernetes.Interface, kind Kind, references []Reference) (err error) {
	if p.Contents == nil {
		p.Contents = map[Object]Content{}
	}
	for _, r := range references {
		if _, done := p.Contents[r.Object]; done || r.Kind != kind || r.Name == "" {
			continue
		}
		content := Get(ctx, client, r.Object)
		p.Contents[r.Object] = content
		if content.Err != nil && !content.Missing() && (err == nil || !apierrors.IsForbidden(content.Err)) {
			err = fmt.Errorf("reading %s: %w", r.Object, content.Err)
		}
	}
	return err
}

// Get reads an object.
func Get(ctx context.Context, client kubernetes.Interface, o Object) Content {
	if o.Kind == Secret {
		secret, err := client.CoreV1().Secrets(o.Namespace).Get(ctx, o.Name, metav1.GetOptions{})
		if err != nil {
			return Content{Err: err}
		}
		return Content{Data: secret.Data, Changed: lastChange(secret.ObjectMeta)}
	}
	configMap, err := client.CoreV1().ConfigMaps(o.Namespace).Get(ctx, o.Name, metav1.GetOptions{})
	if err != nil {
		return Content{Err: err}
	}
	data := map[string][]byte{}
	maps.Copy(data, configMap.BinaryData)
	for key, text := range configMap.Data {
		data[key] = []byte(text)
	}
	return Content{Data: data, Changed: lastChange(configMap.ObjectMeta)}
}

func lastChange(object metav1.ObjectMeta) time.Time {
	last := object.CreationTimestamp.Time
	for _, entry := range object.ManagedFields {
		if entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}

// Vault returns Vault's container. Its name is empty if the template has none.
func (p *Pod) Vault() corev1.Container { return kube.Container(p.Spec, p.Container) }

// RunAsUser returns the user ID of a container, or nil if the image or the platform chooses it.
func RunAsUser(spec corev1.PodSpec, c corev1.Container) *int64 {
	own, pod := cmp.Or(c.SecurityContext, &corev1.SecurityContext{}), cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{})
	return cmp.Or(own.RunAsUser, pod.RunAsUser)
}

// Containers returns the init containers and then the containers of a pod, for editing.
func Containers(spec *corev1.PodSpec) []*corev1.Container {
	var all []*corev1.Container
	for _, list := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

// ContainerStart returns the last start time of a container, or zero if it is not running.
func ContainerStart(pod *corev1.Pod, container string) time.Time {
	status, _ := kube.ContainerStatus(pod, container)
	return cmp.Or(status.State.Running, &corev1.ContainerStateRunning{}).StartedAt.Time
}

// WithClaims returns the volumes that a StatefulSet gives a pod. A claim replaces the volume of the same name.
func WithClaims(volumes []corev1.Volume, claims []corev1.PersistentVolumeClaim, pod string) []corev1.Volume {
	for _, claim := range claims {
		source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + pod}
		volumes = slices.DeleteFunc(slices.Clone(volumes), func(v corev1.Volume) bool { return v.Name == claim.Name })
		volumes = append(volumes, corev1.Volume{Name: claim.Name, PersistentVolumeClaim: source})
	}
	return volumes
}
