package kube

import (
	"context"
	"fmt"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
)

// deletedLog starts the text that the kubelet serves, with status 200, in place of a log that has been deleted.
const deletedLog = "unable to retrieve container logs"

// ReadLog returns up to limit bytes from the start of a container's log.
func ReadLog(ctx context.Context, client kubernetes.Interface, namespace, pod string, options *corev1.PodLogOptions, limit int64) (string, error) {
	stream, err := client.CoreV1().Pods(namespace).GetLogs(pod, options).Stream(ctx)
	if err != nil {
		return "", fmt.Errorf("opening the log of pod %s/%s: %w", namespace, pod, err)
	}
	defer stream.Close()
	text, err := io.ReadAll(io.LimitReader(stream, limit))
	if err != nil {
		return "", fmt.Errorf("reading the log of pod %s/%s: %w", namespace, pod, err)
	}
	if strings.HasPrefix(string(text), deletedLog) {
		return "", fmt.Errorf("reading the log of pod %s/%s: %s", namespace, pod, strings.TrimSpace(string(text)))
	}
	return string(text), nil
}
