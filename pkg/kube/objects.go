// Package kube applies and deletes Kubernetes manifests. It applies objects in dependency order and deletes only
// those that vaultproof manages.
// Not intended for use outside vaultproof.
package kube

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

const (
	// FieldManager owns every field that is applied.
	FieldManager = "vaultproof"
	// ManagedByLabel and ManagedBy mark the objects that vaultproof manages. No others are changed or deleted.
	ManagedByLabel = "app.kubernetes.io/managed-by"
	ManagedBy      = "vaultproof"
)

// Objects are Kubernetes objects of any kind.
type Objects []*unstructured.Unstructured

// Decode parses a stream of YAML or JSON documents and skips empty ones. A duplicate key or a missing kind or name
// is an error that identifies the document.
func Decode(stream []byte) (Objects, error) {
	reader := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(stream)))
	var objects Objects
	for n := 1; ; n++ {
		encoded, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err == nil {
			encoded, err = yaml.YAMLToJSONStrict(encoded)
		}
		if err != nil {
			return nil, fmt.Errorf("reading document %d: %w", n, err)
		}
		if string(encoded) == "null" {
			continue
		}
		object := &unstructured.Unstructured{}
		if err := object.UnmarshalJSON(encoded); err != nil {
			return nil, fmt.Errorf("reading document %d: %w", n, err)
		}
		if object.GetName() == "" {
			return nil, fmt.Errorf("document %d (kind %s) has no name", n, object.GetKind())
		}
		objects = append(objects, object)
	}
}

// DeepCopy returns a deep copy of the objects.
func (o Objects) DeepCopy() Objects {
	copied := make(Objects, len(o))
	for i := range o {
		copied[i] = o[i].DeepCopy()
	}
	return copied
}

// Find returns the object of that kind and name, or nil.
func (o Objects) Find(kind, name string) *unstructured.Unstructured {
	for _, object := range o {
		if object.GetKind() == kind && object.GetName() == name {
			return object
		}
	}
	return nil
}

// Manage adds the managed-by label to every object and its pod template.
func (o Objects) Manage() {
	for _, object := range o {
		object.SetLabels(labels.Merge(object.GetLabels(), ManagedMarks().Labels))
		template := []string{"spec", "template", "metadata", "labels"}
		if podLabels, found, err := unstructured.NestedStringMap(object.Object, template...); err == nil && found {
			podLabels[ManagedByLabel] = ManagedBy
			_ = unstructured.SetNestedStringMap(object.Object, podLabels, template...)
		}
	}
}

// Managed reports whether vaultproof manages the object.
func Managed(object metav1.Object) bool {
	return object.GetLabels()[ManagedByLabel] == ManagedBy
}

// String returns a display name such as "StatefulSet vault/vault".
func String(object *unstructured.Unstructured) string {
	if object.GetNamespace() == "" {
		return object.GetKind() + " " + object.GetName()
	}
	return object.GetKind() + " " + object.GetNamespace() + "/" + object.GetName()
}

// rank is the creation order. Definitions precede the objects that use them. Webhooks come last, because they reject
// objects until their server is running.
var rank = map[string]int{
	"Namespace":                      0,
	"CustomResourceDefinition":       1,
	"PriorityClass":                  2,
	"StorageClass":                   2,
	"NetworkPolicy":                  3,
	"ServiceAccount":                 4,
	"ClusterRole":                    4,
	"Role":                           4,
	"ClusterRoleBinding":             5,
	"RoleBinding":                    5,
	"ConfigMap":                      6,
	"Secret":                         6,
	"PersistentVolumeClaim":          6,
	"Service":                        7,
	"PodDisruptionBudget":            7,
	"MutatingWebhookConfiguration":   20,
	"ValidatingWebhookConfiguration": 20,
}

// workload is the rank of all other kinds.
const workload = 10

func rankOf(object *unstructured.Unstructured) int {
	if r, ok := rank[object.GetKind()]; ok {
		return r
	}
	return workload
}

// Sorted returns the objects in creation order. The sort is stable.
func (o Objects) Sorted() Objects {
	sorted := slices.Clone(o)
	slices.SortStableFunc(sorted, func(a, b *unstructured.Unstructured) int {
		return cmp.Compare(rankOf(a), rankOf(b))
	})
	return sorted
}

// YAML encodes the objects as a multi-document stream.
func (o Objects) YAML() ([]byte, error) {
	var out bytes.Buffer
	for _, object := range o {
		doc, err := yaml.Marshal(object.Object)
		if err != nil {
			return nil, fmt.Errorf("writing %s: %w", String(object), err)
		}
		out.WriteString("---\n")
		out.Write(doc)
	}
	return out.Bytes(), nil
}

// ClusterScoped returns the objects that have no namespace.
func (o Objects) ClusterScoped() Objects {
	return slices.DeleteFunc(slices.Clone(o), func(object *unstructured.Unstructured) bool { return object.GetNamespace() != "" })
}

// Set sets a nested field of the object with this kind and name.
func (o Objects) Set(kind, name string, value any, fields ...string) error {
	object := o.Find(kind, name)
	if object == nil {
		return fmt.Errorf("the manifests have no %s %s", kind, name)
	}
	if err := unstructured.SetNestedField(object.Object, value, fields...); err != nil {
		return fmt.Errorf("configuring %s: %w", String(object), err)
	}
	return nil
}

// Maps returns each map in unstructured content, before the maps that it contains.
func Maps(content any) (all []map[string]any) {
	switch c := content.(type) {
	case map[string]any:
		all = append(all, c)
		for _, inner := range c {
			all = append(all, Maps(inner)...)
		}
	case []any:
		for _, inner := range c {
			all = append(all, Maps(inner)...)
		}
	}
	return all
}

// Items returns the maps in the list at a path of unstructured content. They are not copies.
func Items(content map[string]any, path ...string) (items []map[string]any) {
	field, _, _ := unstructured.NestedFieldNoCopy(content, path...)
	list, _ := field.([]any)
	for _, item := range list {
		if m, ok := item.(map[string]any); ok {
			items = append(items, m)
		}
	}
	return items
}
