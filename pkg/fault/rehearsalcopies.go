package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// RehearsalLabel is set on the namespace of an upgrade rehearsal and on the objects in it.
	RehearsalLabel = "vaultproof.dev/rehearsal"
	// RehearsalCopy is the value of RehearsalLabel on the Jobs and pods that run a copy of Vault.
	RehearsalCopy = "copy"

	copiesStopTimeout = 2 * time.Minute
)

// StopCopies deletes the copies of Vault in the namespace of an upgrade rehearsal, and waits until their pods are
// gone. Do not delete the namespace unless it succeeds: older versions of Kubernetes delete the NetworkPolicy without
// waiting for the pods, and a copy with network access revokes the original's leases.
func StopCopies(ctx context.Context, client kubernetes.Interface, namespace string) error {
	retry := kube.Retry{Interval: 500 * time.Millisecond, Timeout: copiesStopTimeout, Permanent: apierrors.IsForbidden}
	err := retry.Do(ctx, func(ctx context.Context) error { return deleteCopies(ctx, client, namespace) })
	if err == nil {
		return nil
	}
	return fmt.Errorf("namespace %s was not deleted, because its NetworkPolicy must remain until the copies of Vault have stopped: %w; "+
		"run `vaultproof recover` with the same --context after they have", namespace, err)
}

// deleteCopies requests the deletion of the copies' Jobs. It returns nil only if no Job and no pod is left.
func deleteCopies(ctx context.Context, client kubernetes.Interface, namespace string) error {
	copies := metav1.ListOptions{LabelSelector: RehearsalLabel + "=" + RehearsalCopy}
	jobs, err := deleteJobs(ctx, client, namespace, copies.LabelSelector)
	if err != nil {
		return err
	}
	pods, err := client.CoreV1().Pods(namespace).List(ctx, copies)
	switch {
	case err != nil:
		return err
	case len(pods.Items) > 0:
		return fmt.Errorf("pod %s still exists", pods.Items[0].Name)
	case jobs > 0: // it could still create a pod
		return errors.New("a Job still exists")
	}
	return nil
}

// DeleteRehearsal deletes the namespace of a rehearsal after [StopCopies]. If the namespace must be kept, it deletes the
// rehearsal's Jobs instead, because one of them would delete the namespace at its deadline.
func DeleteRehearsal(ctx context.Context, client kubernetes.Interface, namespace *corev1.Namespace) error {
	err := kube.DeleteNamespace(ctx, client, namespace)
	if !owned.IsKept(err) {
		return err
	}
	_, jobsErr := deleteJobs(ctx, client, namespace.Name, RehearsalLabel+","+runLabel+"="+namespace.Labels[runLabel])
	return errors.Join(err, jobsErr)
}

// deleteJobs requests the deletion of the selected Jobs of runs, and returns their number. A change by another client
// protects no Job, because a copy of Vault that outlives its NetworkPolicy harms the original.
func deleteJobs(ctx context.Context, client kubernetes.Interface, namespace, selector string) (int, error) {
	jobs := client.BatchV1().Jobs(namespace)
	list, err := jobs.List(ctx, metav1.ListOptions{LabelSelector: leftovers + "," + selector})
	if err != nil {
		return 0, err
	}
	for _, job := range list.Items {
		err := kube.DeleteOwned(ctx, jobs, &job, kube.EvenIfChanged, kube.Propagation(metav1.DeletePropagationForeground))
		if err != nil {
			return 0, err
		}
	}
	return len(list.Items), nil
}
