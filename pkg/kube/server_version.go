package kube

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// ServerVersion returns the API server's Kubernetes version. It times out after 10 s.
func ServerVersion(ctx context.Context, c *rest.Config) (*version.Info, error) {
	c = rest.CopyConfig(c)
	c.Timeout = 10 * time.Second
	client, err := kubernetes.NewForConfig(c)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", c.Host, err)
	}
	v, err := client.Discovery().ServerVersion()
	if err != nil {
		return nil, fmt.Errorf("cannot reach the API server at %s: check that the cluster is running and reachable from this machine: %w", c.Host, err)
	}
	return v, ctx.Err()
}
