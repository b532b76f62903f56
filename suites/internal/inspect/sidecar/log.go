package sidecar

import (
	"context"
	"fmt"
	"io"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// ReadLogs calls read with the previous log of a container, if it has restarted, and then with the current one. It skips
// a previous log that is no longer on the node.
func ReadLogs(ctx context.Context, t *target.Target, pod *corev1.Pod, container string, read func(io.Reader) error) error {
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	restarted := slices.ContainsFunc(statuses, func(c corev1.ContainerStatus) bool {
		return c.Name == container && c.RestartCount > 0
	})
	for _, previous := range []bool{true, false} {
		if previous && !restarted {
			continue
		}
		stream, err := t.Log(ctx, pod.Name, container, previous)
		if previous && (apierrors.IsNotFound(err) || apierrors.IsBadRequest(err)) {
			continue
		}
		if err != nil {
			return err
		}
		err = read(stream)
		stream.Close()
		if err != nil {
			return fmt.Errorf("reading the log of container %s in pod %s: %w", container, pod.Name, err)
		}
	}
	return nil
}
