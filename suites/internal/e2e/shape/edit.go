package shape

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// EditPod changes the pod template in the manifests. Vault's container is the first. Deploy, Apply and
// self-heal then send it to the cluster.
func (v *Vault) EditPod(edit func(*corev1.PodSpec)) error {
	v.editing.Lock()
	defer v.editing.Unlock()
	workload, path := v.manifests.Vault.Find(v.Kind(), "vault").Object, []string{"spec", "template", "spec"}
	fields, _, err := unstructured.NestedMap(workload, path...)
	if err != nil {
		return err
	}
	var spec corev1.PodSpec
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &spec); err != nil {
		return err
	}
	edit(&spec)
	if fields, err = runtime.DefaultUnstructuredConverter.ToUnstructured(&spec); err != nil {
		return err
	}
	return unstructured.SetNestedMap(workload, fields, path...)
}

// EditConfig replaces the first occurrence of a text in Vault's configuration in the manifests.
func (v *Vault) EditConfig(old, replacement string) error {
	v.editing.Lock()
	defer v.editing.Unlock()
	configMap, path := v.manifests.Vault.Find("ConfigMap", "vault-config").Object, []string{"data", v.ConfigKey()}
	text, _, err := unstructured.NestedString(configMap, path...)
	if err != nil || !strings.Contains(text, old) {
		return errors.Join(fmt.Errorf("the configuration of shape %s does not contain %q", v.Name, old), err)
	}
	return unstructured.SetNestedField(configMap, strings.Replace(text, old, replacement, 1), path...)
}

// Apply sends the manifests to the cluster, as a merge in Git does.
func (v *Vault) Apply(ctx context.Context) error {
	v.editing.Lock()
	defer v.editing.Unlock()
	return v.Fixture.Apply(ctx, v.manifests.Vault)
}
