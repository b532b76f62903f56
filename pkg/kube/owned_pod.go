package kube

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// RestartPod deletes a pod that the user agreed to restart, so that its controller recreates it. The UID protects a
// replacement with the same name. For a Vault pod, use the result of fault.Env.Decide instead.
func RestartPod(ctx context.Context, client kubernetes.Interface, pod metav1.Object, options ...DeleteOption) error {
	request := newDeletion(options).request
	request.Preconditions = metav1.NewUIDPreconditions(string(pod.GetUID()))
	return client.CoreV1().Pods(pod.GetNamespace()).Delete(ctx, pod.GetName(), request)
}

// IgnoreReplaced returns nil if the error of a pod's deletion or eviction means that it is already gone or replaced.
func IgnoreReplaced(err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}
