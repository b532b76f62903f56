//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// The kind cluster shortens two of Kubernetes' delays (package fixtures/cluster). The test restores their defaults.
// Each change keeps a copy of the original in the cluster, so that the next test also undoes that of a killed one.
const (
	kindSyncPeriod    = "minSyncPeriod: 100ms"
	defaultSyncPeriod = "minSyncPeriod: 1s"
	defaultBackoff    = 5 * time.Minute
)

const (
	proxyName           = "kube-proxy"
	proxyConfig         = "config.conf"
	originalProxyConfig = "config.conf.original"
	// restartProxy replaces all pods of kube-proxy whenever the annotation's value changes.
	restartProxy = `{"spec":{"template":{"metadata":{"annotations":{"vaultproof.dev/default-sync-period":%s}}}}}`
)

// useDefaultSyncPeriod makes kube-proxy apply changes at most once per second until the test ends.
func (k *kindStack) useDefaultSyncPeriod(t *testing.T) {
	t.Helper()
	harness.Cleanup(t, func(ctx context.Context) error { return k.configureProxy(ctx, false) })
	ctx, cancel := context.WithTimeout(k.ctx, stepTimeout)
	defer cancel()
	harness.Must(t, k.configureProxy(ctx, true))
	t.Logf("kube-proxy runs with %s", defaultSyncPeriod)
}

func (k *kindStack) configureProxy(ctx context.Context, useDefault bool) error {
	configMaps := k.client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	config, err := configMaps.Get(ctx, proxyName, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading the configuration of kube-proxy: %w", err)
	}
	if original, changed := config.Data[originalProxyConfig]; changed {
		config.Data[proxyConfig] = original
		delete(config.Data, originalProxyConfig)
	}
	annotation := "null"
	if useDefault {
		original := config.Data[proxyConfig]
		if strings.Count(original, kindSyncPeriod) != 1 {
			return fmt.Errorf("the configuration of kube-proxy does not contain %q exactly once:\n%s", kindSyncPeriod, original)
		}
		config.Data[originalProxyConfig] = original
		config.Data[proxyConfig] = strings.Replace(original, kindSyncPeriod, defaultSyncPeriod, 1)
		annotation = `"true"`
	}
	if _, err := configMaps.Update(ctx, config, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("configuring kube-proxy: %w", err)
	}
	_, err = k.client.AppsV1().DaemonSets(metav1.NamespaceSystem).Patch(ctx, proxyName,
		types.MergePatchType, fmt.Appendf(nil, restartProxy, annotation), metav1.PatchOptions{})
	if err != nil {
		return fmt.Errorf("restarting kube-proxy: %w", err)
	}
	cluster, err := kube.New(k.config)
	if err != nil {
		return err
	}
	return cluster.WaitReady(ctx, kube.Objects{{Object: map[string]any{
		"apiVersion": "apps/v1", "kind": "DaemonSet",
		"metadata": map[string]any{"namespace": metav1.NamespaceSystem, "name": proxyName},
	}}})
}

const (
	// setBackoff gets the limit as $0.
	setBackoff = `cd /var/lib/kubelet
[ -e config.yaml.original ] || cp config.yaml config.yaml.original
sed "s/maxContainerRestartPeriod: .*/maxContainerRestartPeriod: $0/" config.yaml.original >config.yaml
systemctl restart kubelet`
	restoreBackoff = `cd /var/lib/kubelet
mv config.yaml.original config.yaml
systemctl restart kubelet`
	// kubeletSettleTime covers the status updates of a restarted kubelet, which can report its pods as not ready until it
	// has probed them.
	kubeletSettleTime = 5 * time.Second
)

// useDefaultBackoff gives a node's kubelet the default limit of its restart backoff until the test ends.
func (k *kindStack) useDefaultBackoff(t *testing.T, node string) {
	t.Helper()
	harness.Cleanup(t, func(ctx context.Context) error {
		_, err := k.configureKubelet(ctx, node, restoreBackoff)
		return err
	})
	limit, err := k.configureKubelet(k.ctx, node, setBackoff, defaultBackoff.String())
	harness.Must(t, err)
	if limit != defaultBackoff {
		t.Fatalf("the kubelet on node %s limits its restart backoff to %s, want %s", node, limit, defaultBackoff)
	}
}

// configureKubelet runs a script that restarts a node's kubelet, and returns the backoff limit that it then reports.
func (k *kindStack) configureKubelet(ctx context.Context, node string, script ...string) (limit time.Duration, err error) {
	out, err := exec.CommandContext(ctx, "docker", append([]string{"exec", node, "sh", "-ec"}, script...)...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("configuring the kubelet on node %s: %w: %s", node, err, out)
	}
	err = harness.Poll(ctx, pollInterval, stepTimeout, func(ctx context.Context) (err error) {
		limit, err = kube.RestartPause(ctx, k.client, node)
		return err
	})
	time.Sleep(kubeletSettleTime)
	return limit, err
}
