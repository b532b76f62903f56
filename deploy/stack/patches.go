package stack

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

type (
	// Patch is a strategic merge patch or a JSON 6902 patch, as in Kustomize.
	Patch = kustomize.Patch
	// PatchTarget selects the objects of a Patch.
	PatchTarget = kustomize.Target
)

// applyPatches patches the objects in place, in order.
func applyPatches(objects kube.Objects, patches []Patch) error {
	for i, patch := range patches {
		if err := patch.Apply(objects, checkPatched); err != nil {
			origin := cmp.Or(patch.Origin, fmt.Sprintf("Options.Patches[%d]", i))
			return fmt.Errorf("%s: %s", origin, bounded.Redact(bounded.Sentence(err)))
		}
	}
	return nil
}

// checkConfigKeys rejects an added configuration file that neither the pod nor the configuration refers to.
func checkConfigKeys(objects kube.Objects) error {
	files, _, err := unstructured.NestedStringMap(objects.Find("ConfigMap", configMap).Object, "data")
	if err != nil {
		return err
	}
	references := fmt.Sprint(objects.Find("StatefulSet", statefulSetName).Object, slices.Collect(maps.Values(files)))
	for _, key := range slices.Sorted(maps.Keys(files)) {
		isConfig := path.Ext(key) == ".hcl" || path.Ext(key) == ".json"
		if isConfig && !regexp.MustCompile(`\b`+regexp.QuoteMeta(key)).MatchString(references) {
			return fmt.Errorf("a patch adds the key %s to ConfigMap %s, but Vault would not load it: "+
				"move its settings to the key extra.hcl", key, configMap)
		}
	}
	return nil
}

const useSealSetting = "the sidecar must know the seal: remove it, and use the setting seal for Cloud KMS"

// checkPatched rejects mistakes that the API server would ignore, or that would show only after a pod was replaced.
func checkPatched(before, after *unstructured.Unstructured) error {
	content, err := after.MarshalJSON()
	if err != nil {
		return err
	}
	strict := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	object, _, err := strict.Decode(content, nil, nil)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s must be of type %s, not %s", mismatch.Field, mismatch.Type.Kind(), mismatch.Value)
	}
	field, problem := manifest.InvalidQuantity(after.Object, err)
	if field != nil {
		return fmt.Errorf("%s %s", strings.Join(field, "."), problem)
	}
	if err != nil && !runtime.IsNotRegisteredError(err) { // the API server validates cert-manager's objects
		return err
	}
	switch o := object.(type) {
	case *corev1.ConfigMap:
		for _, key := range []string{"vault.hcl", "extra.hcl"} {
			if _, found := o.Data[key]; !found {
				return fmt.Errorf("Vault cannot start without the key %s", key)
			}
			if err := vaulthcl.CheckSyntax(o.Data[key]); err != nil {
				return fmt.Errorf("Vault cannot load %s: %w", key, err)
			}
			seals := vaulthcl.Load(map[string]string{key: o.Data[key]}).DeclaredSeals
			if len(seals) > len(seals.OfType("shamir")) {
				return fmt.Errorf("%s has a seal block, but %s", key, useSealSetting)
			}
		}
	case *batchv1.CronJob:
		return checkContainerNames(o.Spec.JobTemplate.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		return checkPatchedSet(before, o)
	}
	return nil
}

func checkPatchedSet(before *unstructured.Unstructured, set *appsv1.StatefulSet) error {
	original, err := vaultImageOf(kube.Objects{before})
	if err != nil {
		return err
	}
	pod := set.Spec.Template.Spec
	unlabeled := func(claim corev1.PersistentVolumeClaim) bool {
		return claim.Labels[kube.ManagedByLabel] != kube.ManagedBy
	}
	selectsSeal := func(v corev1.EnvVar) bool { return v.Name == "VAULT_SEAL_TYPE" && v.Value != "shamir" }
	switch {
	case set.Spec.Replicas == nil || *set.Spec.Replicas != Pods:
		return fmt.Errorf("the stack requires %d replicas", Pods)
	case len(pod.Containers) == 0 || pod.Containers[0].Name != vaultContainer:
		return fmt.Errorf("%s must remain the first container", vaultContainer)
	case slices.ContainsFunc(pod.Containers[0].Env, selectsSeal):
		return errors.New("VAULT_SEAL_TYPE selects a seal, but " + useSealSetting)
	case imageOf(pod) != original: // it would bypass the check of the version
		return errors.New("a patch cannot change Vault's image: set the Vault version or the registry instead")
	case len(set.Spec.VolumeClaimTemplates) == 0 || slices.ContainsFunc(set.Spec.VolumeClaimTemplates, unlabeled):
		return fmt.Errorf("each of volumeClaimTemplates requires the label %s=%s, and a strategic merge patch replaces "+
			"the entire list: to resize the volume, use a JSON 6902 patch of %s",
			kube.ManagedByLabel, kube.ManagedBy, volumeSizePath)
	}
	return checkContainerNames(pod)
}

// checkContainerNames detects a misspelled name, for which a strategic merge adds a container.
func checkContainerNames(pod corev1.PodSpec) error {
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		if c.Image == "" {
			return fmt.Errorf("there is no container %q: correct the name, or set an image to add a container", c.Name)
		}
	}
	return nil
}
