package shape

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// pods lists Vault's pods in the order of their names. It fails unless all replicas exist.
func (v *Vault) pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := v.clientset.CoreV1().Pods(v.Namespace()).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=vault"})
	if err != nil {
		return nil, fmt.Errorf("listing Vault's pods: %w", err)
	}
	if len(list.Items) != v.Replicas {
		return nil, fmt.Errorf("found %d Vault pods, want %d", len(list.Items), v.Replicas)
	}
	return list.Items, nil
}

// Restarts returns the number of container restarts of each Vault pod, by UID. Two results are
// equal only if no pod was replaced or restarted in between.
func (v *Vault) Restarts(ctx context.Context) (map[types.UID]int32, error) {
	pods, err := v.pods(ctx)
	if err != nil {
		return nil, err
	}
	restarts := map[types.UID]int32{}
	for _, pod := range pods {
		var count int32
		for _, container := range pod.Status.ContainerStatuses {
			count += container.RestartCount
		}
		restarts[pod.UID] = count
	}
	return restarts, nil
}
