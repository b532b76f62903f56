package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// RestartPause returns the maximum crash loop backoff of a node's kubelet
// (crashLoopBackOff.maxContainerRestartPeriod). It returns an error if the setting is absent or cannot be read.
func RestartPause(ctx context.Context, client kubernetes.Interface, node string) (time.Duration, error) {
	raw, err := client.CoreV1().RESTClient().Get().AbsPath("/api/v1/nodes", node, "proxy/configz").DoRaw(ctx)
	if err != nil {
		return 0, fmt.Errorf("reading the kubelet configuration of node %s: %w", node, err)
	}
	var config struct {
		Kubelet struct {
			CrashLoopBackOff struct {
				MaxContainerRestartPeriod *metav1.Duration `json:"maxContainerRestartPeriod"`
			} `json:"crashLoopBackOff"`
		} `json:"kubeletconfig"`
	}
	if err := json.Unmarshal(raw, &config); err != nil {
		return 0, fmt.Errorf("reading the kubelet configuration of node %s: %w", node, err)
	}
	pause := config.Kubelet.CrashLoopBackOff.MaxContainerRestartPeriod
	if pause == nil {
		return 0, fmt.Errorf("the kubelet on node %s does not report its maximum container restart backoff", node)
	}
	return pause.Duration, nil
}
