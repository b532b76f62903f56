package stack

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// PVC annotations that record which Vault last used the volume.
const (
	lastImage   = "vaultproof.dev/vault-image"
	lastVersion = "vaultproof.dev/vault-version"
)

// ours selects the objects that vaultproof manages.
var ours = metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy}

// NoteImage records the running Vault image and the stack's default sizes on Vault's PVCs, so that a later Deploy keeps
// them when only the PVCs remain. Call it before removing Vault. It does nothing if Vault is not deployed.
func NoteImage(ctx context.Context, client kubernetes.Interface, namespace string) error {
	image, running, err := newestPod(ctx, client, namespace, "")
	if err != nil {
		return err
	}
	live, err := deployedSet(ctx, client, namespace)
	if err != nil {
		return err
	}
	annotations := map[string]string{}
	if live != nil {
		annotations[sizesAnnotation] = live.Annotations[sizesAnnotation]
		if running == nil {
			image, running = settledImage(live)
		}
	}
	if running == nil {
		return nil
	}
	annotations[lastImage], annotations[lastVersion] = image, running.String()
	claims, err := client.CoreV1().PersistentVolumeClaims(namespace).List(ctx, ours)
	if err != nil {
		return fmt.Errorf("listing PVCs in namespace %s: %w", namespace, err)
	}
	note, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	if err != nil {
		return fmt.Errorf("recording the Vault version: %w", err)
	}
	for _, claim := range claims.Items {
		_, err := client.CoreV1().PersistentVolumeClaims(namespace).Patch(ctx, claim.Name, types.MergePatchType, note, metav1.PatchOptions{FieldManager: kube.FieldManager})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("recording the Vault version on PVC %s: %w", claim.Name, err)
		}
	}
	return nil
}

// imageFromPVCs returns the image and version recorded on the PVCs of a removed Vault. The version is nil if no
// PVC records one.
func imageFromPVCs(ctx context.Context, client kubernetes.Interface, namespace string) (image string, newest *version.Version, err error) {
	claims, err := client.CoreV1().PersistentVolumeClaims(namespace).List(ctx, ours)
	if apierrors.IsForbidden(err) {
		return "", nil, nil
	}
	if err != nil {
		return "", nil, fmt.Errorf("checking namespace %s for PVCs of a removed Vault: %w", namespace, err)
	}
	for _, claim := range claims.Items {
		ran, err := version.ParseGeneric(claim.Annotations[lastVersion])
		if err == nil && (newest == nil || newest.LessThan(ran)) {
			image, newest = claim.Annotations[lastImage], ran
		}
	}
	return image, newest, nil
}
