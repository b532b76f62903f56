package shape

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Remove deletes the shape and its data, and waits until they are gone. It succeeds if the shape
// is not deployed.
func (v *Vault) Remove(ctx context.Context) error {
	for _, namespace := range []string{v.Namespace(), v.HelperNamespace()} {
		ours, err := kube.HasNamespace(ctx, v.clientset, namespace)
		if err != nil {
			return err
		}
		if !ours {
			continue
		}
		// Controllers cannot recreate pods in a terminating namespace, so it is deleted first.
		if err := v.clientset.CoreV1().Namespaces().Delete(ctx, namespace, metav1.DeleteOptions{}); err != nil {
			return fmt.Errorf("deleting namespace %s: %w", namespace, err)
		}
		// The namespace controller would wait for the full grace period of each pod.
		if err := v.clientset.CoreV1().Pods(namespace).DeleteCollection(ctx, *metav1.NewDeleteOptions(1), metav1.ListOptions{}); err != nil {
			return fmt.Errorf("deleting the pods in namespace %s: %w", namespace, err)
		}
	}
	return v.objects.Delete(ctx, v.manifests.cluster)
}
