package storedkeys

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"io"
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

// helmRelease is the type of the Secret in which Helm stores one revision of a release.
const helmRelease corev1.SecretType = "helm.sh/release.v1"

// withoutChartFiles keeps only the shapes in the values and manifests of a release. A release also contains the chart's
// README, which may show the output of vault operator init as an example.
func (f *Finder) withoutChartFiles(hits []Hit, release field) []Hit {
	byShape := func(h Hit) bool { return h.Evidence != 0 }
	if !slices.ContainsFunc(hits, byShape) {
		return hits
	}
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(release.value)))
	if err != nil {
		return hits
	}
	var parts struct {
		Config   json.RawMessage `json:"config"`
		Manifest json.RawMessage `json:"manifest"`
		Hooks    json.RawMessage `json:"hooks"`
	}
	if err := json.NewDecoder(io.LimitReader(unpacked, maxExpansion)).Decode(&parts); err != nil {
		return hits
	}
	release.value = slices.Concat(parts.Config, parts.Manifest, parts.Hooks)
	shapes := slices.DeleteFunc(f.search("", release), func(h Hit) bool { return !byShape(h) })
	return append(slices.DeleteFunc(hits, byShape), shapes...)
}
