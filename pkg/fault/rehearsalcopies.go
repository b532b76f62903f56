package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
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
	var last error
	err := wait.PollUntilContextTimeout(ctx, 500*time.Millisecond, copiesStopTimeout, true, func(ctx context.Context) (bool, error) {
		err := deleteCopies(ctx, client, namespace)
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if apierrors.IsForbidden(err) {
			return false, err
		}
		return err == nil, nil
	})
	if err == nil {
		return nil
	}
	if last != nil {
		err = last
	}
	return fmt.Errorf("namespace %s was not deleted, because its NetworkPolicy must remain until the copies of Vault have stopped: %w; "+
		"run `vaultproof recover` after they have", namespace, err)
}

// deleteCopies requests the deletion of the copies' Jobs. It returns nil only if no Job and no pod is left.
func deleteCopies(ctx context.Context, client kubernetes.Interface, namespace string) error {
	copies := metav1.ListOptions{LabelSelector: RehearsalLabel + "=" + RehearsalCopy}
	jobs, err := client.BatchV1().Jobs(namespace).List(ctx, copies)
	if err != nil {
		return err
	}
	foreground := metav1.DeletePropagationForeground
	for _, job := range jobs.Items {
		if job.DeletionTimestamp != nil {
			continue
		}
		err := client.BatchV1().Jobs(namespace).Delete(ctx, job.Name, metav1.DeleteOptions{PropagationPolicy: &foreground})
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	pods, err := client.CoreV1().Pods(namespace).List(ctx, copies)
	switch {
	case err != nil:
		return err
	case len(pods.Items) > 0:
		return fmt.Errorf("pod %s still exists", pods.Items[0].Name)
	case len(jobs.Items) > 0: // it could still create a pod
		return errors.New("a Job still exists")
	}
	return nil
}
