package stack

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
)

// checkIssuerPatches reports patches of cert-manager's objects in a cluster without cert-manager.
func checkIssuerPatches(client kubernetes.Interface, opts Options) ([]error, error) {
	if len(opts.Patches) == 0 {
		return nil, nil
	}
	_, patched, err := assemble(opts, placeholders)
	if err != nil {
		return nil, err
	}
	original, err := certManagerManifests(opts)
	sameSpec := func(a, b *unstructured.Unstructured) bool {
		return reflect.DeepEqual(a.Object["spec"], b.Object["spec"])
	}
	if err != nil || slices.EqualFunc(original, patched, sameSpec) {
		return nil, err
	}
	installed, err := hasCertManager(client)
	if err != nil || installed {
		return nil, err
	}
	return []error{errors.New("a patch changes a Certificate or an Issuer, but the cluster has no cert-manager: " +
		"install cert-manager, or remove the patch")}, nil
}

// checkVolumeSizes reports a patched size that differs from that of the existing PVCs, because a StatefulSet applies
// its templates only to new PVCs. PVCs that were expanded without a patch are accepted.
func checkVolumeSizes(ctx context.Context, client kubernetes.Interface, opts Options, set *appsv1.StatefulSet) ([]error, error) {
	if len(opts.Patches) == 0 {
		return nil, nil
	}
	objects, err := build(opts)
	if err != nil {
		return nil, err
	}
	original, err := statefulSetOf(objects)
	if err != nil {
		return nil, err
	}
	var problems []error
	for _, template := range set.Spec.VolumeClaimTemplates {
		want := template.Spec.Resources.Requests.Storage()
		if slices.ContainsFunc(original.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool {
			return c.Name == template.Name && c.Spec.Resources.Requests.Storage().Equal(*want)
		}) {
			continue
		}
		byComparison := map[int][]string{} // the names of the PVCs that are smaller (-1), equal and larger (1)
		for i := range Pods {
			name := fmt.Sprintf("%s-%s-%d", template.Name, set.Name, i)
			claim, err := client.CoreV1().PersistentVolumeClaims(set.Namespace).Get(ctx, name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("reading the size of PVC %s/%s: %w", set.Namespace, name, err)
			}
			comparison := claim.Spec.Resources.Requests.Storage().Cmp(*want)
			byComparison[comparison] = append(byComparison[comparison], name)
		}
		if smaller := byComparison[-1]; len(smaller) > 0 {
			problems = append(problems, fmt.Errorf("a patch sets volume %s to %s, but a StatefulSet cannot resize its "+
				"existing PVCs: expand them first, which requires a StorageClass with allowVolumeExpansion: "+
				`%s patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"%[2]s"}}}}'`,
				template.Name, want, opts.Cluster.Kubectl(set.Namespace), strings.Join(smaller, " ")))
		} else if len(byComparison[0]) == 0 && len(byComparison[1]) > 0 {
			problems = append(problems, fmt.Errorf("a patch sets volume %s to %s, but its existing PVCs are larger and "+
				"cannot shrink: use the size that `%s get pvc` shows", template.Name, want, opts.Cluster.Kubectl(set.Namespace)))
		}
	}
	return problems, nil
}
