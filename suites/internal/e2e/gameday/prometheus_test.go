//go:build e2e

package gameday

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/promserver"
)

// scrapeConfig is the job vault-sidecar of deploy/monitoring/scrape.yaml, for a Prometheus outside the cluster.
const scrapeConfig = `
scrape_configs:
  - job_name: vault-sidecar
    scrape_interval: 15s
    static_configs:
`

// startPrometheus starts a Prometheus with these rules, and waits until it has scraped every pod.
func startPrometheus(t *testing.T, rules []byte) promserver.Server {
	t.Helper()
	config, relay := scrapeConfig, startRelay(t)
	for i := range stack.Pods {
		config += fmt.Sprintf("      - {targets: [%q], labels: {__metrics_path__: /vault-%d, namespace: %s, pod: vault-%[2]d}}\n",
			relay, i, stack.DefaultNamespace)
	}
	p := promserver.Start(t, config, rules)
	NewWithT(t).Eventually(p.Series, time.Minute, time.Second).WithArguments(t.Context(), "up == 1").Should(HaveLen(stack.Pods))
	return p
}

// startRelay serves each pod's metrics at /POD, because this machine has no route to pods. The API server's proxy uses
// the pod network, so a lost zone is as unreachable as it is for a Prometheus in the cluster.
func startRelay(t *testing.T) (address string) {
	t.Helper()
	client := harness.Client(t)
	policies := client.NetworkingV1().NetworkPolicies(stack.DefaultNamespace)
	port := networkingv1.NetworkPolicyPort{Port: new(intstr.FromInt32(8210))}
	policy, err := policies.Create(t.Context(), &networkingv1.NetworkPolicy{
		GenerateName: "gameday-",
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"component": "server"}},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{Ports: []networkingv1.NetworkPolicyPort{port}}},
		},
	}, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return policies.Delete(ctx, policy.Name, metav1.DeleteOptions{}) })
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scrape := client.CoreV1().Pods(stack.DefaultNamespace).ProxyGet("https", r.URL.Path[1:], "8210", "/metrics", nil)
		metrics, err := scrape.DoRaw(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = w.Write(metrics) // Prometheus reports an incomplete scrape
	}))
	t.Cleanup(relay.Close)
	return relay.Listener.Addr().String()
}
