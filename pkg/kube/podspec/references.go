package podspec

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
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

// Reference is one use of an object by a pod.
type Reference struct {
	Object
	Optional bool
	Items    []corev1.KeyToPath // the selected keys; empty means all
	byFlag   bool               // a container reads the object through the API
}

// HasVariable reports whether the name or namespace contains $(NAME), which Kubernetes expands in the flags of an
// unsealer.
func (r Reference) HasVariable() bool { return strings.Contains(r.String(), "$(") }

func refer(kind Kind, namespace, name string, optional *bool, items ...corev1.KeyToPath) Reference {
	return Reference{Object: Object{kind, namespace, name}, Optional: optional != nil && *optional, Items: items}
}

// VolumeReferences returns the objects whose keys are the files of a volume.
func VolumeReferences(v corev1.Volume, namespace string) []Reference {
	var all []Reference
	if v.Secret != nil {
		all = append(all, refer(Secret, namespace, v.Secret.SecretName, v.Secret.Optional, v.Secret.Items...))
	}
	if v.ConfigMap != nil {
		all = append(all, refer(ConfigMap, namespace, v.ConfigMap.Name, v.ConfigMap.Optional, v.ConfigMap.Items...))
	}
	for _, s := range cmp.Or(v.Projected, &corev1.ProjectedVolumeSource{}).Sources {
		if s.Secret != nil {
			all = append(all, refer(Secret, namespace, s.Secret.Name, s.Secret.Optional, s.Secret.Items...))
		}
		if s.ConfigMap != nil {
			all = append(all, refer(ConfigMap, namespace, s.ConfigMap.Name, s.ConfigMap.Optional, s.ConfigMap.Items...))
		}
	}
	return all
}

// VariableReferences returns the objects that a container gets variables from, in the kubelet's order.
func VariableReferences(c corev1.Container, namespace string) []Reference {
	var all []Reference
	for _, e := range c.EnvFrom {
		if r, ok := EnvFromReference(e, namespace); ok {
			all = append(all, r)
		}
	}
	for _, e := range c.Env {
		if r, ok := EnvReference(e, namespace); ok {
			all = append(all, r)
		}
	}
	return all
}

// EnvFromReference returns the object of an envFrom entry.
func EnvFromReference(e corev1.EnvFromSource, namespace string) (Reference, bool) {
	switch {
	case e.SecretRef != nil:
		return refer(Secret, namespace, e.SecretRef.Name, e.SecretRef.Optional), true
	case e.ConfigMapRef != nil:
		return refer(ConfigMap, namespace, e.ConfigMapRef.Name, e.ConfigMapRef.Optional), true
	}
	return Reference{}, false
}

// EnvReference returns the object and the key that a variable comes from, if any.
func EnvReference(e corev1.EnvVar, namespace string) (Reference, bool) {
	if e.ValueFrom == nil {
		return Reference{}, false
	}
	if from := e.ValueFrom.SecretKeyRef; from != nil {
		return refer(Secret, namespace, from.Name, from.Optional, corev1.KeyToPath{Key: from.Key}), true
	}
	if from := e.ValueFrom.ConfigMapKeyRef; from != nil {
		return refer(ConfigMap, namespace, from.Name, from.Optional, corev1.KeyToPath{Key: from.Key}), true
	}
	return Reference{}, false
}

// References returns all uses of objects by a pod, including the Secret in which the unsealer of bank-vaults stores
// the unseal keys.
func References(spec corev1.PodSpec, namespace string) []Reference {
	var all []Reference
	for _, v := range spec.Volumes {
		mounted := slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c corev1.Container) bool {
			return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
		})
		for _, r := range VolumeReferences(v, namespace) {
			r.Optional = r.Optional || !mounted // the kubelet ignores such a volume
			all = append(all, r)
		}
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		all = append(all, VariableReferences(c, namespace)...)
		words := slices.Concat(c.Command, c.Args)
		keys := Object{Secret, cmp.Or(flagIn(words, "k8s-secret-namespace"), namespace), flagIn(words, "k8s-secret-name")}
		all = append(all, Reference{Object: keys, byFlag: true})
	}
	return slices.DeleteFunc(all, func(r Reference) bool { return r.Name == "" })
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

// SecretNames returns the names of the Secrets that a pod uses in its volumes and variables.
func SecretNames(spec corev1.PodSpec) (names []string) {
	for _, r := range References(spec, "") {
		if r.Kind == Secret && !r.byFlag {
			names = append(names, r.Name)
		}
	}
	return names
}
