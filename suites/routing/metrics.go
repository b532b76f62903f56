package routing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// scrapeTimeout bounds one scrape of one pod.
const scrapeTimeout = 5 * time.Second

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
	metrics, err := sidecar.Get(ctx, t, pod, port, "/metrics")
	if err != nil {
		return 0, err
	}
	n, err := total(bytes.NewReader(metrics), labelErrors)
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
