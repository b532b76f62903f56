package stack

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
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
	// sizesAnnotation marks a StatefulSet whose defaults are the sizes for production, and its PVCs after a removal.
	sizesAnnotation = "vaultproof.dev/sizes"
	// drillPart names the drill's container and its volume.
	drillPart = "drill"

	resourcesPath  = "/spec/template/spec/containers/0/resources"
	volumeSizePath = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage"
)

var statefulSetTarget = PatchTarget{Kind: "StatefulSet", Name: statefulSetName}

// vaultSizes are Vault's CPU and memory requests, its memory limit and the size of its volume.
type vaultSizes struct{ cpu, memory, limit, volume resource.Quantity }

// formerSizes are the defaults of earlier releases.
var formerSizes = vaultSizes{
	cpu: resource.MustParse("500m"), memory: resource.MustParse("128Mi"),
	limit: resource.MustParse("1Gi"), volume: resource.MustParse("1Gi"),
}

func vaultSizesOf(set *appsv1.StatefulSet) (s vaultSizes) {
	r := kube.Container(set.Spec.Template.Spec, vaultContainer).Resources
	s.cpu, s.memory, s.limit = *r.Requests.Cpu(), *r.Requests.Memory(), *r.Limits.Memory()
	if claims := set.Spec.VolumeClaimTemplates; len(claims) > 0 {
		s.volume = *claims[0].Spec.Resources.Requests.Storage()
	}
	return s
}

// withExistingSizes makes a stack that was created with smaller defaults keep its sizes. Its volumes bind it to nodes
// that may not fit larger pods, and a quota may forbid even a higher limit.
func withExistingSizes(ctx context.Context, client kubernetes.Interface, opts Options) (Options, error) {
	if opts.Overlay == DefaultOverlay {
		return opts, nil
	}
	live, err := client.AppsV1().StatefulSets(opts.Namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		opts.existing, err = sizesFromPVCs(ctx, client, opts.Namespace)
	} else if err == nil && live.Annotations[sizesAnnotation] == "" {
		opts.existing = new(vaultSizesOf(live))
	}
	if ignoreForbidden(err) != nil {
		return opts, fmt.Errorf("reading the sizes of the stack in namespace %s: %w", opts.Namespace, err)
	}
	return opts, nil
}

// dataClaims returns the PVCs that hold Vault's data.
func dataClaims(ctx context.Context, client kubernetes.Interface, namespace string) ([]corev1.PersistentVolumeClaim, error) {
	list, err := client.CoreV1().PersistentVolumeClaims(namespace).List(ctx, ours)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(claim corev1.PersistentVolumeClaim) bool {
		return !strings.HasPrefix(claim.Name, dataClaimPrefix)
	}), nil
}

// sizesFromPVCs returns the sizes for a removed stack that had the former defaults, and otherwise nil.
func sizesFromPVCs(ctx context.Context, client kubernetes.Interface, namespace string) (*vaultSizes, error) {
	claims, err := dataClaims(ctx, client, namespace)
	if err != nil {
		return nil, err
	}
	for _, claim := range claims {
		if claim.Annotations[sizesAnnotation] != "" {
			continue
		}
		volume := *claim.Spec.Resources.Requests.Storage()
		if volume.Equal(formerSizes.volume) {
			return new(formerSizes), nil
		}
		// NoteImage found no annotation. The limit is unknown, and the default one does not affect scheduling.
		if claim.Annotations[lastVersion] != "" {
			return &vaultSizes{cpu: formerSizes.cpu, memory: formerSizes.memory, volume: volume}, nil
		}
	}
	return nil, nil
}

// keepExistingSizes lowers each default to the existing size, if there is one, but not below the former default. The
// user's patches apply afterward.
func keepExistingSizes(objects kube.Objects, existing *vaultSizes) error {
	if existing == nil {
		return nil
	}
	set, err := statefulSetOf(objects)
	if err != nil {
		return err
	}
	defaults, text := vaultSizesOf(set), ""
	keep := func(path string, former, live, production resource.Quantity) {
		if live.IsZero() || live.Cmp(production) >= 0 {
			return
		}
		if live.Cmp(former) < 0 {
			live = former
		}
		text += fmt.Sprintf("- {op: replace, path: %s, value: %q}\n", path, &live)
	}
	keep(resourcesPath+"/requests/cpu", formerSizes.cpu, existing.cpu, defaults.cpu)
	keep(resourcesPath+"/requests/memory", formerSizes.memory, existing.memory, defaults.memory)
	keep(resourcesPath+"/limits/memory", formerSizes.limit, existing.limit, defaults.limit)
	keep(volumeSizePath, formerSizes.volume, existing.volume, defaults.volume)
	if text == "" {
		return nil
	}
	text += "- {op: remove, path: /metadata/annotations/vaultproof.dev~1sizes}"
	return Patch{Target: statefulSetTarget, Text: text}.Apply(objects, checkPatched)
}

// WarnOfLowLimit logs a warning if Vault's memory limit in the stack's objects is 1 GiB or less. [Deploy] calls it.
func WarnOfLowLimit(log *slog.Logger, objects kube.Objects) error {
	set, err := statefulSetOf(objects)
	if err != nil {
		return err
	}
	limit := vaultSizesOf(set).limit
	if !limit.IsZero() && limit.Cmp(formerSizes.limit) <= 0 {
		log.Warn("a few hundred mounts can exhaust Vault's memory limit: raise it with a patch", "limit", limit.String())
	}
	return nil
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
	if err := checkConfigKeys(objects); err != nil {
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
			const lower = "- {op: replace, path: " + resourcesPath + "/requests/%s, value: %q}"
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
