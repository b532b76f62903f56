package routing

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// scrapeTimeout bounds one scrape of one pod.
	scrapeTimeout = 5 * time.Second
	// metricsLimit is the maximum response size in bytes.
	metricsLimit = 4 << 20
)

// countLabelErrors adds up the sidecars' counters of refused label changes.
func countLabelErrors(ctx context.Context, t *target.Target) (float64, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return 0, err
	}
	port, err := t.SidecarPort(ctx)
	if err != nil {
		return 0, err
	}
	sum := 0.0
	for _, p := range pods {
		n, err := scrape(ctx, t, p.Name, port)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// scrape reads the counter from one sidecar, over verified TLS.
func scrape(ctx context.Context, t *target.Target, pod string, port int) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	tlsConfig, err := t.TLS()
	if err != nil {
		return 0, err
	}
	transport := &http.Transport{
		TLSClientConfig: tlsConfig,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return t.DialPod(ctx, pod, port)
		},
		DisableKeepAlives: true,
	}
	defer transport.CloseIdleConnections()
	address := "https://" + net.JoinHostPort(t.ServerName, strconv.Itoa(port)) + "/metrics"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return 0, fmt.Errorf("requesting metrics from the sidecar of pod %s: %w", pod, err)
	}
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return 0, fmt.Errorf("requesting metrics from the sidecar of pod %s: %w", pod, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the sidecar of pod %s responded to /metrics on port %d with %s", pod, port, response.Status)
	}
	n, err := total(io.LimitReader(response.Body, metricsLimit), labelErrors)
	if err != nil {
		return 0, fmt.Errorf("reading metrics from the sidecar of pod %s: %w", pod, err)
	}
	return n, nil
}

// refusals are the counter's label values for a change that the API server rejected, as opposed to a conflict or a
// connection error.
var refusals = []string{"forbidden", "invalid", "403", "422"}

// total sums the series of a counter that count refusals, given Prometheus text format. A series without labels is
// included. A counter with labels has no series until it is first incremented, so a missing counter is zero.
func total(metrics io.Reader, name string) (float64, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics)
	if err != nil {
		return 0, fmt.Errorf("parsing: %w", err)
	}
	sum := 0.0
	for _, m := range families[name].GetMetric() {
		refusal := len(m.GetLabel()) == 0
		for _, l := range m.GetLabel() {
			refusal = refusal || slices.Contains(refusals, l.GetValue())
		}
		if refusal {
			sum += m.GetCounter().GetValue() + m.GetUntyped().GetValue()
		}
	}
	return sum, nil
}
