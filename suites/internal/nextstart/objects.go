package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
)

// Kind is the kind of an Object.
type Kind string

// The kinds of objects that a pod gets files and variables from.
const (
	Secret    Kind = "Secret"
	ConfigMap Kind = "ConfigMap"
)

// Object identifies a Secret or a ConfigMap.
type Object struct {
	Kind            Kind
	Namespace, Name string
}

// String returns the kind and the name, such as "Secret vault/tls".
func (o Object) String() string { return string(o.Kind) + " " + o.Namespace + "/" + o.Name }

// reference is one use of an object by a pod.
type reference struct {
	Object
	optional bool
	items    []corev1.KeyToPath // the selected keys; empty means all
}

// hasVariable reports whether the name or namespace contains $(NAME), which Kubernetes expands in the flags of an
// unsealer.
func (r reference) hasVariable() bool { return strings.Contains(r.String(), "$(") }

func refer(kind Kind, namespace, name string, optional *bool, items ...corev1.KeyToPath) reference {
	return reference{Object{kind, namespace, name}, optional != nil && *optional, items}
}

// volumeReferences returns the objects whose keys are the files of a volume.
func volumeReferences(v corev1.Volume, namespace string) []reference {
	var all []reference
	if v.Secret != nil {
		all = append(all, refer(Secret, namespace, v.Secret.SecretName, v.Secret.Optional, v.Secret.Items...))
	}
	if v.ConfigMap != nil {
		all = append(all, refer(ConfigMap, namespace, v.ConfigMap.Name, v.ConfigMap.Optional, v.ConfigMap.Items...))
	}
	if v.Projected == nil {
		return all
	}
	for _, s := range v.Projected.Sources {
		if s.Secret != nil {
			all = append(all, refer(Secret, namespace, s.Secret.Name, s.Secret.Optional, s.Secret.Items...))
		}
		if s.ConfigMap != nil {
			all = append(all, refer(ConfigMap, namespace, s.ConfigMap.Name, s.ConfigMap.Optional, s.ConfigMap.Items...))
		}
	}
	return all
}

// variableReferences returns the objects that a container gets variables from, in the kubelet's order.
func variableReferences(c corev1.Container, namespace string) []reference {
	var all []reference
	for _, e := range c.EnvFrom {
		if r, ok := envFromReference(e, namespace); ok {
			all = append(all, r)
		}
	}
	for _, e := range c.Env {
		if r, ok := envReference(e, namespace); ok {
			all = append(all, r)
		}
	}
	return all
}

func envFromReference(e corev1.EnvFromSource, namespace string) (reference, bool) {
	switch {
	case e.SecretRef != nil:
		return refer(Secret, namespace, e.SecretRef.Name, e.SecretRef.Optional), true
	case e.ConfigMapRef != nil:
		return refer(ConfigMap, namespace, e.ConfigMapRef.Name, e.ConfigMapRef.Optional), true
	}
	return reference{}, false
}

func envReference(e corev1.EnvVar, namespace string) (reference, bool) {
	if e.ValueFrom == nil {
		return reference{}, false
	}
	if from := e.ValueFrom.SecretKeyRef; from != nil {
		return refer(Secret, namespace, from.Name, from.Optional, corev1.KeyToPath{Key: from.Key}), true
	}
	if from := e.ValueFrom.ConfigMapKeyRef; from != nil {
		return refer(ConfigMap, namespace, from.Name, from.Optional, corev1.KeyToPath{Key: from.Key}), true
	}
	return reference{}, false
}

// references returns all uses of objects by a pod, including the Secret in which the unsealer of bank-vaults stores
// the unseal keys.
func references(spec corev1.PodSpec, namespace string) []reference {
	var all []reference
	for _, v := range spec.Volumes {
		all = append(all, volumeReferences(v, namespace)...)
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		all = append(all, variableReferences(c, namespace)...)
		words := slices.Concat(c.Command, c.Args)
		all = append(all, refer(Secret, cmp.Or(flagIn(words, "k8s-secret-namespace"), namespace), flagIn(words, "k8s-secret-name"), nil))
	}
	return slices.DeleteFunc(all, func(r reference) bool { return r.Name == "" })
}

// Required returns the objects without which a pod does not start or is not unsealed. It omits those whose name is
// known only at startup.
func Required(spec corev1.PodSpec, namespace string) []Object {
	var required []Object
	for _, r := range references(spec, namespace) {
		if !r.optional && !r.hasVariable() && !slices.Contains(required, r.Object) {
			required = append(required, r.Object)
		}
	}
	return required
}

// Lookup returns nil if an object exists, and otherwise the error of the API server.
type Lookup func(Object) error

// NewLookup returns a Lookup that requests only metadata.
func NewLookup(ctx context.Context, config *rest.Config) (Lookup, error) {
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a metadata client: %w", err)
	}
	return func(o Object) error {
		resource := corev1.SchemeGroupVersion.WithResource(strings.ToLower(string(o.Kind)) + "s")
		_, err := client.Resource(resource).Namespace(o.Namespace).Get(ctx, o.Name, metav1.GetOptions{})
		return err
	}, nil
}

// Missing names the objects that do not exist. Its error has the lookups that failed.
func Missing(objects []Object, lookup Lookup) (missing []string, _ error) {
	var errs []error
	for _, o := range objects {
		switch err := lookup(o); {
		case err == nil:
		case apierrors.IsNotFound(err):
			missing = append(missing, o.String())
		default:
			errs = append(errs, fmt.Errorf("looking for %s: %w", o, err))
		}
	}
	return missing, errors.Join(errs...)
}

// checkObjects reports the required objects and keys that are missing.
func (s *Start) checkObjects(r *Report) {
	for _, ref := range references(s.Spec, s.Namespace) {
		content := s.Contents[ref.Object]
		switch {
		case ref.optional:
		case ref.hasVariable():
			r.skip(RequiredObjects, "the Secret with the unseal keys", errors.New("its name or namespace is filled in at startup"))
		case content.missing():
			r.failWith("object-missing/"+ref.Name, string(ref.Kind), RequiredObjects, ref.String(), "does not exist, but the pod template requires it")
		case content.Err != nil:
			r.skip(RequiredObjects, "required Secrets and ConfigMaps", unreadable(ref.Object, content.Err))
		default:
			for _, item := range ref.items {
				if _, has := content.Data[item.Key]; !has {
					r.failWith("key-missing/"+ref.Name+"/"+item.Key, string(ref.Kind), RequiredObjects, ref.String(), "has no key %q, but the pod template requires it", item.Key)
				}
			}
		}
	}
}

// flagIn is the value of a flag in the words of a command; empty if it has none.
func flagIn(words []string, name string) string {
	for i, w := range words {
		flag, value, joined := strings.Cut(strings.TrimLeft(w, "-"), "=")
		switch {
		case !strings.HasPrefix(w, "-") || flag != name:
		case joined:
			return value
		case i+1 < len(words):
			return words[i+1]
		}
	}
	return ""
}
