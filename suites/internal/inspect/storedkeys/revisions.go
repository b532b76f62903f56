package storedkeys

import (
	"encoding/json"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Kubernetes keeps earlier versions of an object as JSON. A key without its value at hand is only recognized by the
// name of its field, so they are decoded.

// revisionFields returns the fields of the pod template in a ControllerRevision, or else its entire data.
func revisionFields(revision *appsv1.ControllerRevision) []field {
	var workload struct {
		Spec struct{ Template *corev1.PodTemplateSpec }
	}
	err := json.Unmarshal(revision.Data.Raw, &workload)
	if err != nil || workload.Spec.Template == nil { // an operator may store anything
		return []field{{label: "its data", path: []string{"data"}, value: revision.Data.Raw}}
	}
	return podFields(workload.Spec.Template, []string{"data", "spec", "template"})
}

// findInLastApplied returns the secrets that only the copy of `kubectl apply` has. known are those of the object.
func (f *Finder) findInLastApplied(metadata metav1.Object, known []Hit) []Hit {
	const annotation = corev1.LastAppliedConfigAnnotation
	var applied unstructured.Unstructured
	if applied.UnmarshalJSON([]byte(metadata.GetAnnotations()[annotation])) != nil {
		return nil // it was searched as text
	}
	unstructured.RemoveNestedField(applied.Object, "metadata", "annotations", annotation)
	var hits []Hit
	for _, hit := range f.Find(&applied) {
		reported := func(other Hit) bool {
			sameField := other.Field == hit.Field || other.Field == "annotation "+annotation
			return sameField && other.Kind == hit.Kind && other.Needle == hit.Needle
		}
		if !slices.ContainsFunc(known, reported) {
			hit.Field, hit.Path = hit.Field+" in annotation "+annotation, []string{"metadata", "annotations", annotation}
			hits = append(hits, hit)
		}
	}
	return hits
}
