package stack

import (
	"context"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// sizesAnnotation marks a StatefulSet that was created with the sizes for production.
	sizesAnnotation = "vaultproof.dev/sizes"
	// drillPart names the drill's container and its volume.
	drillPart = "drill"
)

var statefulSetTarget = PatchTarget{Kind: "StatefulSet", Name: statefulSetName}

// withExistingSizes makes a stack that was created with smaller defaults keep them. Its volumes bind it to nodes that
// may not fit larger pods, and a quota may forbid even a higher limit.
func withExistingSizes(ctx context.Context, client kubernetes.Interface, opts Options) (Options, error) {
	live, err := client.AppsV1().StatefulSets(opts.Namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the permission check reports Forbidden
		return opts, nil
	}
	if err != nil {
		return opts, fmt.Errorf("reading the sizes of StatefulSet %s/%s: %w", opts.Namespace, statefulSetName, err)
	}
	opts.smallSizes = opts.Overlay != DefaultOverlay && live.Annotations[sizesAnnotation] == ""
	return opts, nil
}

// keepSmallSizes restores those defaults, before the user's patches.
func keepSmallSizes(objects kube.Objects, opts Options) error {
	if !opts.smallSizes {
		return nil
	}
	text := `
- {op: remove, path: /metadata/annotations/vaultproof.dev~1sizes}
- op: replace
  path: /spec/template/spec/containers/0/resources
  value: {requests: {cpu: 500m, memory: 128Mi}, limits: {memory: 1Gi}}
`
	if opts.Overlay != overlayGKE {
		text += "- {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi}"
	}
	return Patch{Target: statefulSetTarget, Text: text}.Apply(objects, checkPatched)
}

// sizes are the quantities that depend on each other. An unset one is zero.
type sizes struct {
	vault                          corev1.ResourceRequirements
	volume, drillMemory, drillDisk resource.Quantity
}

func sizesOf(objects kube.Objects) (s sizes, err error) {
	set, err := statefulSetOf(objects)
	if err != nil {
		return s, err
	}
	s.vault = set.Spec.Template.Spec.Containers[0].Resources
	s.volume = set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests[corev1.ResourceStorage]
	var drill batchv1.CronJob
	err = runtime.DefaultUnstructuredConverter.FromUnstructured(objects.Find("CronJob", drillName).Object, &drill)
	pod := drill.Spec.JobTemplate.Spec.Template.Spec
	s.drillMemory = kube.Container(pod, drillPart).Resources.Limits[corev1.ResourceMemory]
	i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool {
		return v.Name == drillPart && v.EmptyDir != nil && v.EmptyDir.SizeLimit != nil
	})
	if i >= 0 {
		s.drillDisk = *pod.Volumes[i].EmptyDir.SizeLimit
	}
	return s, err
}

// patchAndResize applies the patches, and then adapts the sizes that they left unchanged: Vault requests no more than
// its limits, and the restore drill may use as much memory and disk as Vault.
func patchAndResize(objects kube.Objects, patches []Patch) error {
	defaults, err := sizesOf(objects)
	if err != nil {
		return err
	}
	if err := applyPatches(objects, patches); err != nil {
		return err
	}
	patched, err := sizesOf(objects)
	if err != nil {
		return err
	}
	var derived []Patch
	for name, limit := range patched.vault.Limits {
		request := patched.vault.Requests[name]
		if request.Equal(defaults.vault.Requests[name]) && request.Cmp(limit) > 0 {
			const lower = "- {op: replace, path: /spec/template/spec/containers/0/resources/requests/%s, value: %q}"
			derived = append(derived, Patch{Target: statefulSetTarget, Text: fmt.Sprintf(lower, name, &limit)})
		}
	}
	raise := func(field string, original, current, wanted resource.Quantity) {
		if current.Equal(original) && wanted.Cmp(current) > 0 {
			const drill = "kind: CronJob\nmetadata: {name: %s}\nspec: {jobTemplate: {spec: {template: {spec: {%s}}}}}"
			derived = append(derived, Patch{Text: fmt.Sprintf(drill, drillName, fmt.Sprintf(field, drillPart, &wanted))})
		}
	}
	memory := patched.vault.Limits[corev1.ResourceMemory]
	raise("containers: [{name: %s, resources: {limits: {memory: %q}}}]", defaults.drillMemory, patched.drillMemory, memory)
	raise("volumes: [{name: %s, emptyDir: {sizeLimit: %q}}]", defaults.drillDisk, patched.drillDisk, patched.volume)
	return applyPatches(objects, derived)
}
