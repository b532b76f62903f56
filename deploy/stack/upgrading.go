package stack

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// checkUpgrade rejects a deployment while an upgrade is in progress or interrupted. Kubernetes would replace the
// remaining pods from the highest ordinal down, regardless of which is active, while the upgrade replaces others.
// A completed or rolled-back upgrade does not block a deployment, even if its annotation remains.
func checkUpgrade(ctx context.Context, client kubernetes.Interface, namespace string) ([]error, error) {
	live, err := client.AppsV1().StatefulSets(namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the permission check reports Forbidden
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading StatefulSet %s/%s: %w", namespace, statefulSetName, err)
	}
	if live.Annotations[target.UpgradeNote] == "" || live.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType {
		return nil, nil
	}
	pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of namespace %s: %w", namespace, err)
	}
	next := imageOf(live.Spec.Template.Spec)
	for _, pod := range pods.Items {
		has := imageOf(pod.Spec)
		if has == next {
			continue
		}
		return []error{fmt.Errorf("a Vault upgrade is in progress or was interrupted (pod %s runs %s, and new pods will run %s): complete it with `%s`, or roll back with the commands that it prints when it stops",
			pod.Name, has, next, upgradeCommand(namespace, newerImage(has, next)))}, nil
	}
	return nil, nil
}

// newerImage returns the target image of an upgrade. After an upgrade stops, the StatefulSet may have the earlier
// image again. If the tags are not versions, it returns the second image.
func newerImage(one, two string) string {
	a, err := versionOf(one)
	if err != nil {
		return two
	}
	if b, err := versionOf(two); err == nil && b.LessThan(a) {
		return one
	}
	return two
}
