package stack

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// place applies the pod and volume placement in opts, overriding the overlay.
func place(objects kube.Objects, opts Options) error {
	for _, at := range []struct {
		kind, name string
		pod        []string
	}{
		{"StatefulSet", statefulSetName, []string{"spec", "template", "spec"}},
		{"CronJob", drillName, []string{"spec", "jobTemplate", "spec", "template", "spec"}},
	} {
		object := objects.Find(at.kind, at.name)
		if object == nil {
			return fmt.Errorf("the manifests have no %s %s", at.kind, at.name)
		}
		if err := setNodePlacement(object.Object, opts, at.pod); err != nil {
			return fmt.Errorf("setting the pod placement of %s: %w", kube.String(object), err)
		}
	}
	set := objects.Find("StatefulSet", statefulSetName).Object
	if err := setZoneSpread(set, opts.Zones); err != nil {
		return err
	}
	return setStorageClass(set, opts.StorageClass)
}

// setNodePlacement sets the node selector and the tolerations of a pod spec.
func setNodePlacement(object map[string]any, opts Options, pod []string) error {
	if opts.NodeSelector != nil {
		at := slices.Concat(pod, []string{"nodeSelector"})
		unstructured.RemoveNestedField(object, at...)
		if len(opts.NodeSelector) > 0 {
			if err := unstructured.SetNestedStringMap(object, opts.NodeSelector, at...); err != nil {
				return err
			}
		}
	}
	if opts.Tolerations == nil {
		return nil
	}
	at := slices.Concat(pod, []string{"tolerations"})
	unstructured.RemoveNestedField(object, at...)
	var all []any
	for _, t := range opts.Tolerations {
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&t)
		if err != nil {
			return err
		}
		all = append(all, content)
	}
	if len(all) == 0 {
		return nil
	}
	return unstructured.SetNestedSlice(object, all, at...)
}

// setZoneSpread requires the pods to span the given number of zones. With fewer zones, pods stay pending instead of
// sharing one.
func setZoneSpread(set map[string]any, zones int) error {
	if zones == 0 {
		return nil
	}
	spread := kube.Items(set, "spec", "template", "spec", "topologySpreadConstraints")
	if len(spread) != 1 {
		return fmt.Errorf("StatefulSet %s has %d topology spread constraints, want one for zones", statefulSetName, len(spread))
	}
	constraint := spread[0]
	delete(constraint, "minDomains")
	constraint["whenUnsatisfiable"] = string(corev1.ScheduleAnyway)
	if zones > 1 {
		constraint["whenUnsatisfiable"] = string(corev1.DoNotSchedule)
		constraint["minDomains"] = int64(zones)
	}
	return nil
}

func setStorageClass(set map[string]any, class string) error {
	if class == "" {
		return nil
	}
	claims := kube.Items(set, "spec", "volumeClaimTemplates")
	if len(claims) == 0 {
		return fmt.Errorf("StatefulSet %s has no volume claim template", statefulSetName)
	}
	for _, claim := range claims {
		if err := unstructured.SetNestedField(claim, class, "spec", "storageClassName"); err != nil {
			return fmt.Errorf("setting the storage class of StatefulSet %s: %w", statefulSetName, err)
		}
	}
	return nil
}
