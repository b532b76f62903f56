package kube

import (
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// restartedAt is the pod template annotation that kubectl rollout restart sets. Removing it would restart the pods
// again.
const restartedAt = "kubectl.kubernetes.io/restartedAt"

// successor returns the desired object as an update of the live one. It preserves what other clients added: labels,
// annotations, finalizers and some kind-specific fields.
func successor(live, wanted *unstructured.Unstructured) *unstructured.Unstructured {
	next := wanted.DeepCopy()
	next.SetResourceVersion(live.GetResourceVersion())
	next.SetUID(live.GetUID())
	next.SetFinalizers(live.GetFinalizers())
	next.SetOwnerReferences(live.GetOwnerReferences())
	next.SetLabels(mergeEntries(live.GetLabels(), wanted.GetLabels(), managedKeys(live, "f:labels")))
	next.SetAnnotations(mergeEntries(live.GetAnnotations(), wanted.GetAnnotations(), managedKeys(live, "f:annotations")))
	keep := func(fields ...string) {
		if value, found, err := unstructured.NestedFieldCopy(live.Object, fields...); found && err == nil {
			_ = unstructured.SetNestedField(next.Object, value, fields...)
		}
	}
	keep("status")
	switch live.GetKind() {
	case "ServiceAccount":
		keep("secrets")
		keep("imagePullSecrets") // a registry may require them
	case "Secret":
		// Both fields are immutable and harmless; only the data matters.
		keep("type")
		keep("immutable")
	case "Service":
		// Cloud providers set this immutable field when they create a load balancer. Dropping it would recreate
		// the load balancer, with a new address, on every Apply.
		if kind, _, _ := unstructured.NestedString(wanted.Object, "spec", "type"); kind == string(corev1.ServiceTypeLoadBalancer) {
			if _, given, _ := unstructured.NestedString(wanted.Object, "spec", "loadBalancerClass"); !given {
				keep("spec", "loadBalancerClass")
			}
		}
	case "Deployment", "StatefulSet", "DaemonSet":
		keep("spec", "template", "metadata", "annotations", restartedAt)
	}
	return next
}

// mergeEntries returns the desired entries plus the live entries that vaultproof did not write.
func mergeEntries(live, wanted map[string]string, ours map[string]bool) map[string]string {
	all := map[string]string{}
	for key, value := range live {
		if !ours[key] {
			all[key] = value
		}
	}
	maps.Copy(all, wanted)
	if len(all) == 0 {
		return nil
	}
	return all
}

// managedKeys returns the label or annotation keys that vaultproof wrote, according to the managed fields.
func managedKeys(live *unstructured.Unstructured, group string) map[string]bool {
	ours := map[string]bool{}
	for _, entry := range live.GetManagedFields() {
		for key := range fieldsOf(entry, "f:metadata", group) {
			if name, isField := strings.CutPrefix(key, "f:"); isField && entry.Manager == FieldManager {
				ours[name] = true
			}
		}
	}
	return ours
}

// attached returns a patch with the labels and annotations that other clients set on the live object, or nil if
// there are none. It omits those that the Deployment controller sets again.
func attached(live, wanted *unstructured.Unstructured) map[string]any {
	others := func(live, wanted map[string]string, ours map[string]bool) map[string]string {
		all := map[string]string{}
		for key, value := range live {
			if _, known := wanted[key]; !known && !ours[key] && !strings.HasPrefix(key, "deployment.kubernetes.io/") {
				all[key] = value
			}
		}
		return all
	}
	labels := others(live.GetLabels(), wanted.GetLabels(), managedKeys(live, "f:labels"))
	annotations := others(live.GetAnnotations(), wanted.GetAnnotations(), managedKeys(live, "f:annotations"))
	if len(labels)+len(annotations) == 0 {
		return nil
	}
	return map[string]any{"metadata": map[string]any{"labels": labels, "annotations": annotations}}
}

// withoutServerFields returns an object's content without the fields that only the API server writes.
func withoutServerFields(object *unstructured.Unstructured) map[string]any {
	content := object.DeepCopy().Object
	delete(content, "status")
	metadata, _ := content["metadata"].(map[string]any)
	for _, field := range []string{"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"} {
		delete(metadata, field)
	}
	return content
}
