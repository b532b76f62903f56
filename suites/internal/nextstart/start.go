// Package nextstart determines what a Vault pod would get if it restarted now: the current pod template, and the
// variables, files and configuration that the template refers to. A [Start] comes from Kubernetes objects only, and the
// Check methods compare it with the [Running] Vault, if there is one. The package changes nothing, and its reports
// contain no credentials.
package nextstart

import (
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

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Start is the input of the next start of a Vault pod. It holds the data of Secrets, so it must not be logged or stored.
type Start struct {
	Namespace string
	// Container is the name of Vault's container in Spec.
	Container string
	Spec      corev1.PodSpec
	// Contents has an entry for each object that Spec refers to.
	Contents map[Object]Content

	workload workload
}

// Content is the result of reading an object.
type Content struct {
	// Data has the values by key. For a Secret that only sidecars use, it has no values, and no keys unless the
	// template names some.
	Data map[string][]byte
	// Err is the error of the API server.
	Err error

	changed time.Time // zero if unknown
}

func (c Content) missing() bool { return apierrors.IsNotFound(c.Err) }

// errUnreadable marks an object that exists, or may exist, but could not be read.
var errUnreadable = errors.New("cannot read")

func unreadable(o Object, err error) error {
	switch {
	case errors.Is(err, ErrNotInManifests):
	case apierrors.IsForbidden(err):
		err = requestError{"the kubeconfig user lacks permission to get it", err}
	default:
		err = requestError{"the request failed: " + bounded.Sentence(err), err}
	}
	return fmt.Errorf("%w %s: %w", errUnreadable, o, err)
}

// Read reads the pod template and the objects that it refers to. An object that cannot be read is not an error.
func Read(ctx context.Context, t *target.Target) (*Start, error) {
	w, err := readWorkload(ctx, t)
	if err != nil {
		return nil, err
	}
	exists, err := NewLookup(ctx, t.Config)
	if err != nil {
		return nil, err
	}
	s := &Start{Namespace: t.Namespace, Container: t.Container, Spec: w.template.Spec, Contents: map[Object]Content{}, workload: w}
	all, used := references(s.Spec, s.Namespace), s.usedByVault()
	for _, r := range all {
		if _, done := s.Contents[r.Object]; done {
			continue
		}
		var content Content
		switch {
		case used[r.Object]:
			content = get(ctx, t.Client, r.Object)
		case slices.ContainsFunc(all, func(other reference) bool { return other.Object == r.Object && len(other.items) > 0 }):
			content = get(ctx, t.Client, r.Object)
			for key := range content.Data { // it may hold unseal keys
				clear(content.Data[key])
				content.Data[key] = nil
			}
		default:
			content.Err = exists(r.Object)
		}
		s.Contents[r.Object] = content
	}
	return s, ctx.Err()
}

// usedByVault returns the objects that Vault's container or an init container gets files or variables from.
func (s *Start) usedByVault() map[Object]bool {
	used := map[Object]bool{}
	for _, c := range append([]corev1.Container{s.Vault()}, s.Spec.InitContainers...) {
		all := variableReferences(c, s.Namespace)
		for _, m := range c.VolumeMounts {
			all = append(all, volumeReferences(volumeNamed(s.Spec, m.Name), s.Namespace)...)
		}
		for _, r := range all {
			used[r.Object] = true
		}
	}
	return used
}

func get(ctx context.Context, client kubernetes.Interface, o Object) Content {
	if o.Kind == Secret {
		secret, err := client.CoreV1().Secrets(o.Namespace).Get(ctx, o.Name, metav1.GetOptions{})
		if err != nil {
			return Content{Err: err}
		}
		return Content{Data: secret.Data, changed: lastChange(secret.ObjectMeta)}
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
	return Content{Data: data, changed: lastChange(configMap.ObjectMeta)}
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
func (s *Start) Vault() corev1.Container { return kube.Container(s.Spec, s.Container) }
