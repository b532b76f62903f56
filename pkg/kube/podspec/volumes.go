package podspec

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// CheckVolumes returns an error if a PVC of one of the pods would be lost with that pod.
func CheckVolumes(ctx context.Context, client kubernetes.Interface, pods ...corev1.Pod) error {
	for _, pod := range pods {
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			name := pod.Namespace + "/" + v.PersistentVolumeClaim.ClaimName
			claims := client.CoreV1().PersistentVolumeClaims(pod.Namespace)
			claim, err := claims.Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			switch {
			case apierrors.IsNotFound(err) && pod.Status.Phase == corev1.PodRunning:
				return fmt.Errorf("PVC %s no longer exists, so the replacement of pod %s would not get its data: "+
					"take a snapshot, and recreate the PVC for its PersistentVolume", name, pod.Name)
			case apierrors.IsNotFound(err):
			case err != nil:
				return fmt.Errorf("cannot verify that PVC %s outlives pod %s: %w", name, pod.Name, err)
			case claim.DeletionTimestamp != nil:
				return fmt.Errorf("PVC %s is Terminating, so Kubernetes deletes it as soon as pod %s stops: "+
					"set the reclaim policy of PersistentVolume %s to Retain to keep the data", name, pod.Name, claim.Spec.VolumeName)
			}
		}
	}
	return nil
}
